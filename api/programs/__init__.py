"""The typed tree of the programs in a WfSpec. The SDK and the state machine share it, so it is pure.

`tree` has the nodes, `walker` visits and rewrites them, and `serialization` converts them from and to their JSON.
`exchanges` finds the types of what a workflow takes and gives. `json_schema` and `workflow_schemas` describe them, with
their `notes`. `openapi` and `components` make one document of those schemas and the `http_routes`.
`class_names` tells exception classes with one name apart, and `retried_classes` says which of them are retried.
`constraints` has the bounds that both the cluster and the SDK check.
`steps` describes the kinds of graph nodes, and `characters` the Unicode version that all replicas know.
`durations` writes and reads a timedelta as text, and `spellings` compares keys.
`webhook_routes` has the rules of a webhook's routes, and `webhook_bodies` selects the parts of a body that they read.
"""
