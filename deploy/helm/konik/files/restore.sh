# Creates a node's data directory from a backup. Arguments: the place of the backups, and a name or a time.
# The directory gets its final name in one step, with a file in it that names the backup.
data=$KONIK_DATA_DIR
if [ -n "$(ls -A "$data" 2>/dev/null)" ]; then
  if [ "$(cat "$data/restored-from" 2>/dev/null)" = "$2" ]; then
    exit 0
  fi
  echo "The volume of $KONIK_NODE holds data that was not restored from $2. Nothing was changed." \
    "To keep that data, remove restore.name. To replace it, uninstall the release and delete its" \
    "PersistentVolumeClaims first." >&2
  exit 1
fi
rm -rf "$data.restoring"
mkdir -p "$data.restoring"
case $2 in
  *.backup)
    konik backups fetch "$1" "$data.restoring/backup" --name "$2"
    konik restore "$data.restoring/backup" --data-dir "$data.restoring/data" ${RESTORE_PAUSED:+--paused} ;;
  *)
    konik restore "$1" --to "$2" --data-dir "$data.restoring/data" ${RESTORE_PAUSED:+--paused} ;;
esac
echo "$2" > "$data.restoring/data/restored-from"
sync "$data.restoring/data/restored-from" "$data.restoring/data"
mv -T "$data.restoring/data" "$data"
rm -r "$data.restoring"
sync "$(dirname "$data")"
