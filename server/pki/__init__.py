"""Certificates: a small certificate authority, their expiry, and their storage as Kubernetes Secrets."""
