"""Workflows that take or ask for one type, and the parts of their OpenAPI document."""

from konik.api.pb.schemas_pb2 import ListSchemasRequest, SchemaList
from konik.api.programs import openapi
from konik.sdk import ask, workflow


def document_of(cluster, prefix=""):
    return openapi.document(cluster.engine.get_all("ListSchemas", ListSchemasRequest(prefix=prefix), SchemaList))


def operations(document):
    return {each["operationId"]: each for path in document["paths"].values() for each in path.values()}


def classes(document):
    return {name: each for name, each in document["components"]["schemas"].items() if not name.startswith("Konik")}


def reference(name):
    return {"$ref": f"#/components/schemas/{name}"}


def taking(name, kind):
    @workflow(name=name)
    def takes(value: kind) -> None:
        return None

    return takes


def asking(form):
    @workflow(name="asks")
    def asks() -> bool:
        return ask(form, group="credit") is not None

    return asks
