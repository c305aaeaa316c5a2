# Sourced by run: clusters of three brokers, in $work/$site. Producers reach the current one through a proxy, whose ports
# stay the same when another cluster takes its place. Commands go to a listener of their own.

declare -A port pid
reserve() { # NAME...
  local name free
  for name; do
    while [ -z "${port[$name]:-}" ]; do
      free=$("$CLIENTS/broker" port)
      [[ " ${port[*]} " == *" $free "* ]] || port[$name]=$free
    done
  done
}
reserve proxy{1,2,3} {main,standby}-{client,admin,peer,http}{1,2,3}

must() { "$@" >"$work/output" 2>&1 || { fail "${*:1:4}" "$(tail -3 "$work/output")"; exit 1; }; }
servers() { echo "127.0.0.1:${port[$site-admin1]},127.0.0.1:${port[$site-admin2]},127.0.0.1:${port[$site-admin3]}"; }
sluice() { "$binary" "$@" -b "$(servers)" </dev/null; }

# start [KEY=VALUE...]: runs $binary on the data of $site
start() {
  local n voters=
  for n in 1 2 3; do voters+=${voters:+,}$n@127.0.0.1:${port[$site-peer$n]}; done
  mkdir -p "$work/$site"
  for n in 1 2 3; do
    printf '%s\n' "node.id=$n" process.roles=broker,controller "controller.quorum.voters=$voters" "log.dirs=$work/$site/$n" \
      "listeners=ADMIN://127.0.0.1:${port[$site-admin$n]},CLIENT://127.0.0.1:${port[$site-client$n]},CONTROLLER://127.0.0.1:${port[$site-peer$n]}" \
      "advertised.listeners=ADMIN://127.0.0.1:${port[$site-admin$n]},CLIENT://127.0.0.1:${port[proxy$n]}" \
      listener.security.protocol.map=ADMIN:PLAINTEXT,CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT controller.listener.names=CONTROLLER \
      "sluice.http.listeners=127.0.0.1:${port[$site-http$n]}" "sluice.peer.secret.file=$work/secret" \
      authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer allow.everyone.if.no.acl.found=true \
      auto.create.topics.enable=false sluice.balancer.enable=false log.retention.check.interval.ms=500 \
      "$@" >"$work/$site/$n.properties"
    "$binary" serve "$work/$site/$n.properties" >>"$BROKER_DIR/$site-$n.log" 2>&1 &
    pid[$site$n]=$!
  done
  must sluice cluster wait --nodes 3 --timeout 90s
}

healthy() { must sluice cluster wait --healthy --timeout 90s; }

end() { # SIGNAL
  kill "-$1" "${pid[${site}1]}" "${pid[${site}2]}" "${pid[${site}3]}"
  wait "${pid[${site}1]}" "${pid[${site}2]}" "${pid[${site}3]}"
} 2>/dev/null

# The producers are cut off while a cluster is prepared for them.
disconnect() { kill "${pid[proxy]}"; wait "${pid[proxy]}"; } 2>/dev/null
connect() {
  python3 "$here/proxy.py" "${port[proxy1]}:${port[$site-client1]}" "${port[proxy2]}:${port[$site-client2]}" \
    "${port[proxy3]}:${port[$site-client3]}" >>"$work/out-of-order" &
  pid[proxy]=$!
  listens() { : <>"/dev/tcp/127.0.0.1/${port[proxy3]}"; }
  must until_true 60 listens
}

# all_expired: whether no replica knows a producer
all_expired() {
  local n
  for n in 1 2 3; do
    curl -s "127.0.0.1:${port[$site-http$n]}/metrics" | grep -x 'kafka_server_replicamanager_produceridcount 0' >/dev/null || return
  done
}
