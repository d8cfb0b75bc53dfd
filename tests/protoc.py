"""The command that runs the protobuf compiler."""

import sys

PROTOC = (sys.executable, "-m", "grpc_tools.protoc")
