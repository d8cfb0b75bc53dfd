# Runs `konik backup` with the given arguments, and starts it again when it fails.
# The container stays up, because Kubernetes would wait up to five minutes between restarts.
trap 'kill $! 2>/dev/null; wait; exit 0' TERM
while true; do
  konik backup "$@" &
  wait $!
  # Another attempt does not fix a wrong argument.
  [ $? -ne 2 ] || exit 2
  sleep 5 &
  wait $!
done
