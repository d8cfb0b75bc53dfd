apiVersion: v2
name: konik
description: A durable workflow orchestrator for Python, replicated with Raft and compatible with LittleHorse
type: application
version: 0.9.0
appVersion: 0.9.0
kubeVersion: ">=1.27.0-0"
