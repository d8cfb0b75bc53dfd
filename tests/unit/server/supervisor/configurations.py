"""The settings of one of four nodes."""

from konik.cluster.config import load


def settings(data_dir, **more):
    members = {
        name: {"peer": f"127.0.0.1:{3000 + n}", "client": f"127.0.0.1:{2000 + n}"} for n, name in enumerate("abcd")
    }
    return load(cluster_id="test", node="a", data_dir=data_dir, members=members, **more)
