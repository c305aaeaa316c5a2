# The drill's application on Sluice's commands. The producer prints no acknowledgements, so a record counts as sent once it is read.
# kcat only reads, and without a group, so that it may have a single connection. It exits if it loses that.
IFS=, read -r name group _ <<<"$2"
if [[ $name = kcat* ]]; then
  kcat -C -b "$1" -t "$name" -u -q -f "$name sent %s\n$name read %s\n" &
else
  "$SLUICE_BIN" consume -b "$1" "$name" -g "$group" -f "$name sent %v\n$name read %v\n" &
fi
trap 'kill $!' EXIT
while read -r n; do echo "$((n % 3)) $n"; done | "$SLUICE_BIN" produce -b "$1" "$name" -f '%p %v\n'
