# The drill's application on Sluice's commands. The producer prints no acknowledgements, so a record counts as sent once it is read.
IFS=, read -r name group _ <<<"$2"
"$SLUICE_BIN" consume -b "$1" "$name" -g "$group" -f "$name sent %v\n$name read %v\n" &
trap 'kill $!' EXIT
while read -r n; do echo "$((n % 3)) $n"; done | "$SLUICE_BIN" produce -b "$1" "$name" -f '%p %v\n'
