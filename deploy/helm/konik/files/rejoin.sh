# Lets the node of a new pod join again, if it was removed from this cluster and its volume was retained.
# Kubernetes runs this once for each pod, so a removed node whose container only restarts stays out.
data=$KONIK_DATA_DIR
if [ -e "$data/removed" ]; then
  case "$(cat "$data/removed")" in
    "" | "$KONIK_CLUSTER_ID")
      kept=$(mktemp -d "$data.removed-XXXXXX")
      mv -T "$data" "$kept"
      # Only the audit trail is kept, since no other node may have those records.
      rm -rf "$kept/log.lmdb" "$kept/state.lmdb" "$kept"/partitions/*/log.lmdb "$kept"/partitions/*/state.lmdb
      echo "$KONIK_NODE was removed from the cluster, and joins as a new node. Its audit trail is in $kept."
      ;;
  esac
fi
