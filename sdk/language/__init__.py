"""The workflow language: `@task`, the functions that a workflow calls, and how both run locally."""
