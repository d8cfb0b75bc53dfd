"""The rules that live runs and retracing share: where the code goes next, and what it asks for. It stores nothing."""
