# Sourced by the shell scripts that drive a client: what they report, what they need, and common checks.

failures=0
ok() { echo "ok $*"; }
fail() { echo "FAIL $1: ${2//$'\n'/ }"; failures=$((failures + 1)); }

# same NAME WANT GOT
same() { if [ "$2" = "$3" ]; then ok "$1"; else fail "$1" "want [${2:0:300}], got [${3:0:300}]"; fi; }

# has NAME PATTERN TEXT: an extended regular expression that a line of TEXT must match
has() { if grep -qE -- "$2" <<<"$3"; then ok "$1"; else fail "$1" "no line like [$2] in [${3:0:500}]"; fi; }

# stored_codec TOPIC: the codec in the attributes of the first batch of partition 0, as it lies on disk
stored_codec() {
  local codecs=(none gzip snappy lz4 zstd) n
  n=$(od -An -tu1 -j22 -N1 "$BROKER_DIR/data/$1-0/00000000000000000000.log")
  echo "${codecs[$((n & 7))]}"
}

# until_true SECONDS COMMAND...: repeats the command until it succeeds
until_true() {
  local end=$((SECONDS + $1)); shift
  until "$@"; do
    [ $SECONDS -lt $end ] || return 1
    sleep 0.2
  done
}

# building COMMAND...: runs a build outside the time limit of compat/run, because the time depends on Go's build cache.
# Clients take turns, so that they compile a shared package once.
building() {
  local status
  touch "$BROKER_DIR/compiling"
  flock "$CACHE/go.lock" "$@"
  status=$?
  rm "$BROKER_DIR/compiling"
  return $status
}

# compile ARGUMENT...: runs Go as such a build
compile() { building go "$@" >&2; }

# go_test PACKAGE FLAG...: compiles the tests of a folder of the repository, and runs them with these flags.
# The tag synctests shares the build with the Makefile's tests.
go_test() {
  local dir=$CLIENTS/../../../$1
  compile test -C "$dir" -vet=off -tags synctests,kafka -c -o "$BROKER_DIR.test" . &&
    (cd "$dir" && "$BROKER_DIR.test" -test.timeout 7m "${@:2}") >&2
}

# needs COMMAND[=PACKAGE]...: installs the packages of the commands that are missing; the script ends
# as skipped where that cannot be done
needs() {
  local pair packages=()
  for pair in "$@"; do command -v "${pair%=*}" >/dev/null || packages+=("${pair#*=}"); done
  [ ${#packages[@]} -gt 0 ] || return 0
  export DEBIAN_FRONTEND=noninteractive
  { flock 9 && apt-get update -q && apt-get install -qy --no-install-recommends "${packages[@]}"; } 9>"$CACHE/lock" >&2
  for pair in "$@"; do
    command -v "${pair%=*}" >/dev/null || { echo "skip: no ${pair%=*} here, and ${pair#*=} cannot be installed"; exit 0; }
  done
}

# python_environment NAME REQUIREMENTS: creates the venv $CACHE/NAME with these packages, unless it exists; the script
# ends as skipped if that fails
python_environment() {
  export PYTHONDONTWRITEBYTECODE=1
  flock "$CACHE/lock" "$CLIENTS/venv" "$CACHE/$1" "$2" >&2 ||
    { echo "skip: cannot install the packages of $2 for Python $(<"$CLIENTS/../../../.python-version")"; exit 0; }
}

# node_environment CLIENT: installs the packages of $CLIENTS/CLIENT in $CACHE/CLIENT, unless they are there; the script
# ends as skipped if that fails
node_environment() {
  needs npm
  local from=$CLIENTS/$1 to=$CACHE/$1
  {
    flock 9
    cmp -s "$from/package-lock.json" "$to/installed" && return
    rm -rf "$to" && mkdir -p "$to" && cp "$from"/{package.json,package-lock.json,.npmrc} "$to" &&
      (cd "$to" && npm ci --silent && cp package-lock.json installed)
  } 9>"$to.lock" >&2 || { echo "skip: npm cannot fetch the packages of $1"; exit 0; }
}

# has_kafka: whether Kafka's tools can be used. A script that fetches them does so now, once for long.
# Then come nearly a hundred starts of a JVM: an archive of the classes they load takes almost half off each.
has_kafka() {
  [ -x "$KAFKA" ] || return
  needs java=default-jdk-headless
  {
    flock 9
    timeout 250 "$CLIENTS/kafka" topics --version || return
    local archive flags="-Xmx256M -XX:TieredStopAtLevel=1 -XX:+UseSerialGC"
    archive=$CACHE/kafka-$(java -version 2>&1 | md5sum | cut -c1-8).jsa
    [ -s "$archive" ] || KAFKA_TOOL_FLAGS="$flags -XX:ArchiveClassesAtExit=$archive" timeout 60 \
      "$CLIENTS/kafka" console-consumer --bootstrap-server "$BROKER" --topic warm --timeout-ms 3000
    [ ! -s "$archive" ] || flags+=" -XX:SharedArchiveFile=$archive -Xlog:cds=off -Xlog:cds+dynamic=off"
    export KAFKA_TOOL_FLAGS=$flags
  } 9>"$CACHE/lock" >&2 </dev/null
}
