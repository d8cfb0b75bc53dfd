#!/bin/sh
# Generates api/pb from api/proto. The files are imported as konik.api.pb, not as konik.v1, hence the rewriting.
set -eu
out=${1:-api/pb}
t=$(mktemp -d)
trap 'rm -rf "$t"' EXIT
.venv/bin/python -m grpc_tools.protoc -Iapi/proto --python_out="$t" --pyi_out="$t" $(cd api/proto && ls konik/v1/*.proto)
sed -i -E "s/^from konik\.v1 import /from konik.api.pb import /; s/'konik\.v1\.([a-z_]+_pb2)'/'konik.api.pb.\1'/" "$t"/konik/v1/*_pb2.py "$t"/konik/v1/*_pb2.pyi
# A file is imported only so that it enters protobuf's pool. Under `-X lazy_imports=all`, that takes a use of its name.
sed -i -E 's/^from \S+ import \w+_pb2 as (\w+)$/&\n\1.DESCRIPTOR/' "$t"/konik/v1/*_pb2.py
# In the stub of VariableValue, the field `bytes` hides the type from the fields after it.
sed -i '1s/^/import builtins as _builtins\n/; s/^    unset: bytes$/    unset: _builtins.bytes/' "$t"/konik/v1/values_pb2.pyi
mkdir -p "$out"
rm -f "$out"/*_pb2.py "$out"/*_pb2.pyi
cp "$t"/konik/v1/*_pb2.py "$t"/konik/v1/*_pb2.pyi "$out"/
