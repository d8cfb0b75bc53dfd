"""The StructDefs of a person and an address, in protobuf's text format."""

ADDRESS = "fields { key: 'city' value { field_type { primitive_type: STR } } }"
PERSON = """
    fields { key: 'name' value { field_type { primitive_type: STR } } }
    fields { key: 'ssn' value { field_type { primitive_type: STR masked: true } is_nullable: true } }
    fields { key: 'home' value { field_type { struct_def_id { name: 'address' version: -1 } } is_nullable: true } }
    fields { key: 'visits' value { field_type { primitive_type: INT } default_value { int: 1 } } }
"""
