#!/usr/bin/env bash
# Measures what three brokers use under one steady load, to check the sum of docs/operate/sizing.md. It needs root.
#
#   sizing.sh RECORDS_PER_SECOND RECORD_BYTES PARTITIONS PRODUCERS READERS [SECONDS]
#
# Each broker has its own ext4 file system on a loop device, so that other programs' writes do not count.
set -euo pipefail
if [ -z "${SIZING_ISOLATED:-}" ]; then
  SIZING_ISOLATED=1 exec unshare --net --mount bash "$0" "$@"
fi
rate=${1:?records per second} size=${2:?record bytes} partitions=${3:?partitions} producers=${4:?producers} readers=${5:?readers}
seconds=${6:-70} # Longer than the minute between two checkpoints of the write-ahead log.
sluice=$(realpath "${SLUICE_BIN:-bin/sluice}")
work=$(mktemp -d)
cd "$work"
ip link set lo up

finish() {
  jobs -p | xargs -r kill 2>/dev/null || true
  wait
  umount volume-? || true
  rm -r "$work"
}
trap finish EXIT

openssl rand -base64 32 > peer.secret
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -keyout key.pem -out cert.pem 2>/dev/null
cat key.pem cert.pem > keystore.pem
printf '%s\n' security.protocol=SSL ssl.truststore.type=PEM ssl.truststore.location=cert.pem > client.properties
export SLUICE_BOOTSTRAP_SERVER=localhost:19192 SLUICE_COMMAND_CONFIG=client.properties

brokers=() devices=()
for i in 1 2 3; do
  truncate -s 32G "image-$i"
  mkfs.ext4 -q -E lazy_itable_init=0,lazy_journal_init=0 "image-$i"
  mkdir "volume-$i"
  mount -o loop "image-$i" "volume-$i"
  devices+=("$(basename "$(findmnt -n -o SOURCE "$work/volume-$i")")")
  cat > "server-$i.properties" <<END
node.id=$i
log.dirs=volume-$i/data
listeners=SSL://localhost:19${i}92
ssl.keystore.type=PEM
ssl.keystore.location=keystore.pem
sluice.peer.listener=localhost:19${i}93
sluice.http.listeners=
sluice.seeds=localhost:19193,localhost:19293,localhost:19393
sluice.peer.secret.file=peer.secret
sluice.memory.limit.bytes=2147483648
END
  "$sluice" serve "server-$i.properties" > "broker-$i.log" 2>&1 &
  brokers+=($!)
done

"$sluice" cluster wait --nodes 3 --timeout 1m
"$sluice" topic create load -p "$partitions" -r 3
for i in $(seq "$readers"); do
  "$sluice" consume load -g "reader-$i" > /dev/null &
done

produce() {
  "$sluice" bench produce load --keys --rate "$rate" --record-size "$size" --clients "$producers" --duration "$1s"
}

# sample prints the time, the CPU ticks of the brokers, the writes and sectors of the devices, and the busy ticks of the machine.
sample() {
  sync -f volume-?
  date +%s.%N
  for pid in "${brokers[@]}"; do cat "/proc/$pid/stat"; done | awk '{ ticks += $14 + $15 } END { print ticks }'
  for name in "${devices[@]}"; do cat "/sys/block/$name/stat"; done | awk '{ writes += $5; sectors += $7 } END { print writes, sectors }'
  awk '$1 == "cpu" { print $2 + $3 + $4 + $7 + $8 + $9 }' /proc/stat
}

# stored prints the number of batches that one broker has, and their bytes.
stored() {
  "$sluice" log dump --live volume-1/data/load-* | awk '/^baseOffset/ { batches++; sub(/.* size: /, ""); bytes += $1 } END { printf "%d %.0f\n", batches, bytes }'
}

produce 10 > /dev/null # The first load also grows the write-ahead log.
sleep 3
stored_before=$(stored)
before=$(sample)
produce "$seconds"
after=$(sample)
"$sluice" group list
resident=$(for pid in "${brokers[@]}"; do awk '$1 == "VmHWM:" { print $2 }' "/proc/$pid/status"; done | sort -n | tail -1)
sleep 3

echo "$before $stored_before $after $(stored)" | xargs | awk -v hertz="$(getconf CLK_TCK)" -v resident="$resident" '{
  for (i = 1; i <= 7; i++) rate[i] = ($(i + 7) - $i) / ($8 - $1)
  printf "load: %.2f MB/s in %.0f batches/s of %.0f bytes\n", rate[7] / 1e6, rate[6], rate[7] / rate[6]
  printf "brokers: %.2f cores, %.1f MB/s and %.0f writes/s to the devices\n", rate[2] / hertz, rate[4] * 512 / 1e6, rate[3]
  printf "largest broker: %.0f MB resident\n", resident * 1024 / 1e6
  printf "machine: %.2f cores busy\n", rate[5] / hertz
}'
