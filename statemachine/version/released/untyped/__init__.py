"""How the analyses read programs before `TYPED_ANALYSES`: as nested lists or as text, without the grammar.

They took any list that starts with a tag for code. In `{"output": x}` they saw the output of a step, and missed `x`.
The searches of text found only JSON that is spaced like the compiler's. Registration accepts any.
Each class overrides only the methods of today's analysis that look at code.
"""
