# Lets the node of a new pod join again, if it was removed from this cluster and its volume was retained.
# Kubernetes runs this once for each pod, so a removed node whose container only restarts stays out.
data=$KONIK_DATA_DIR
if [ -e "$data/removed" ]; then
  case "$(cat "$data/removed")" in
    "" | "$KONIK_CLUSTER_ID")
      kept=$(mktemp -d "$data.removed-XXXXXX")
      mv -T "$data" "$kept"
      # The audit trail and superseded replicas are kept, since no other node may have those records.
      for replica in "$kept" "$kept"/partitions/*; do
        case "${replica##*/}" in
          *.superseded-*) ;;
          *) rm -rf "$replica/log.lmdb" "$replica/state.lmdb" ;;
        esac
      done
      echo "$KONIK_NODE was removed from the cluster, and joins as a new node. Its audit trail is in $kept."
      ;;
  esac
fi
