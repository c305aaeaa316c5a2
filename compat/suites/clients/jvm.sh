# Sourced after report.sh by the scripts that run Kafka's tools or frameworks. They set $work to a temporary directory.

# start_tool_server: from now on, $CLIENTS/kafka runs administrative tools in one JVM, in the current directory.
# The caller ends the JVM with its other jobs.
start_tool_server() {
  [ ! -d "$KAFKA" ] || return 0
  export TOOL_SERVER=$work/tool-server
  mkfifo "$TOOL_SERVER"
  "$KAFKA" class "$CLIENTS/ToolServer.java" 0<>"$TOOL_SERVER" >&2 &
}

# compile FILE...: compiles Java sources against Kafka's libraries, for jvm
compile() {
  needs javac=default-jdk-headless
  if [ -d "$KAFKA" ]; then jars=$KAFKA/../libs/'*'; else jars=$("$KAFKA" classpath); fi
  javac -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC --release 25 -proc:none -cp "$jars" -d "$work/classes" "$@" >&2
}

# jvm CLASS ARGS...: replaces the calling shell with a JVM
jvm() { exec java -Xmx384M -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$work/classes:$jars" "$@" >&2; }

local_cluster() { "$SLUICE_BIN" local "$1" --data "$work/cluster" "${@:2}" -q; }

# three_brokers [KEY=VALUE...]: starts a cluster that ends with the script, as do the script's jobs. The array $at has
# the addresses, and $servers has them with commas.
three_brokers() {
  trap 'kill -9 $(jobs -p) 2>/dev/null; local_cluster down --purge; rm -rf "$work"' EXIT
  local_cluster up -n 3 --port 0 --override sluice.durability="$MODE" "${@/#/--override=}" ||
    { fail "three brokers" "see standard error"; exit 1; }
  mapfile -t at < <("$SLUICE_BIN" local status --data "$work/cluster" -o json | grep -oP '"address": "\K[^"]+')
  servers=${at[0]},${at[1]},${at[2]}
}

# registry_urls: the URLs of the schema registries of three_brokers
registry_urls() { "$SLUICE_BIN" local status --data "$work/cluster" -o json | grep -oP '"schema_registry": "\K[^"]+'; }

# kafka TOOL ARGS...: runs a tool against $servers and prints both of its streams
kafka() { timeout 60 "$CLIENTS/kafka" "$1" --bootstrap-server "$servers" "${@:2}" 2>&1; }

# soon NAME PATTERN COMMAND...: like has, but repeats the command for up to 90 seconds
soon() {
  local name=$1 pattern=$2 output; shift 2
  matches() { output=$("$@"); grep -qE -- "$pattern" <<<"$output"; }
  until_true 90 matches "$@"
  has "$name" "$pattern" "$output"
}
