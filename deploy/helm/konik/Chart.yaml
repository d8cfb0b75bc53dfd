apiVersion: v2
name: konik
description: A workflow orchestrator for LittleHorse clients, as three nodes that agree on every command through Raft
type: application
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.27.0-0"
