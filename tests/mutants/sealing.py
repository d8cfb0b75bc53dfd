"""Mutants of the law that a sealed value is plain text in nothing that Konik exports."""

from tests.mutants.mutant import Mutant

CODEC, LANGUAGE, ATTEMPTS = "konik.sdk.values.codec", "konik.sdk.language", "konik.sdk.language.attempts"
LIBRARIES, STAND_INS = f"{CODEC}.libraries", f"{LANGUAGE}.stand_ins"
SHAPES, ERRORS = (f"workflows/sealing/test_{each}.py::test_" for each in ("shapes", "errors"))
LAYERS = SHAPES + "each_layer_seals_or_refuses"
EXPORTED = ERRORS + "nothing_that_is_exported_has_the_value[False-text and attributes]"

MUTANTS = (
    Mutant(
        "sealing: a field's serializer gets no record with a sealed part",
        LIBRARIES,
        "or declares_sealed(annotation)",
        "",
        SHAPES + "a_supported_layer_delivers_the_value[model]",
    ),
    Mutant(
        "sealing: a hook gets no sealed part that Any hides",
        f"{CODEC}.secrecy",
        "if not IS_ENCRYPTED.get() and (found",
        "if False and (found",
        LAYERS,
    ),
    Mutant(
        "sealing: another field's serializer cannot read a sealed part",
        LIBRARIES,
        "self._without_sealed(model)",
        "model",
        LAYERS,
    ),
    Mutant(
        "sealing: a model with a sealed part sends no computed field",
        LIBRARIES,
        "not (self.holds_sealed or sealed_class_in(model))",
        "True",
        LAYERS,
    ),
    Mutant(
        "sealing: a value of another class must seal the same parts",
        f"{CODEC}.shape",
        "or self.is_sealed_by(own)",
        "or True",
        LAYERS,
    ),
    Mutant("sealing: a union prefers its sealed member", f"{CODEC}.unions", "sealing or found", "found", LAYERS),
    Mutant(
        "sealing: a sealed default is not compiled",
        "konik.sdk.values.schema",
        "return has_content(default, field.type)",
        "return False",
        SHAPES + "a_default_factory_is_not_compiled",
    ),
    Mutant(
        "sealing: interceptors and spans get a stand-in",
        ATTEMPTS,
        "return stand_ins.stand_in(error) if",
        "return error if",
        EXPORTED,
    ),
    Mutant(
        "sealing: a stand-in has no local variables",
        STAND_INS,
        '("__suppress_context__", is_explicit),',
        '("__suppress_context__", is_explicit), ("__traceback__", error.__traceback__),',
        EXPORTED,
    ),
    Mutant(
        "sealing: a stand-in hides the attributes that are printed as its text",
        STAND_INS,
        "name in _TEXTS and value",
        "False",
        EXPORTED,
    ),
    Mutant(
        "sealing: the worker logs a stand-in",
        ATTEMPTS,
        "            error = stand_ins.stand_in(error)\n",
        "",
        EXPORTED,
    ),
    Mutant(
        "sealing: an attempt's log is sealed",
        ATTEMPTS,
        "sealed_errors.sealed_log(text)",
        "VariableValue(str=text)",
        EXPORTED,
    ),
    Mutant(
        "sealing: an error's text is sealed",
        f"{LANGUAGE}.reports",
        "if is_sealed and public_text(error) == HIDDEN_TEXT:",
        "if False:",
        EXPORTED,
    ),
    Mutant(
        "sealing: a task is sealed from its first use of a key",
        "konik.sdk.values.sealing",
        "return scope is not None and (scope.has_use or scope.stray_use is not _stray_use)",
        "return False",
        ERRORS + "a_sealed_value_that_the_signature_lacks_is_not_exported[checkpoint]",
    ),
)
