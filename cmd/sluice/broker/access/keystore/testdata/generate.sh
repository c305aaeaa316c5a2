#!/bin/bash
# Recreates the fixtures with keytool 17 and OpenSSL 3. The keys are for these tests only.
set -euo pipefail
cd "$(dirname "$0")"
rm -f ./*.pem ./*.p12 ./*.jks
tmp=$(mktemp -d)
trap 'rm -r "$tmp"' EXIT
kt() { keytool -J-XX:TieredStopAtLevel=1 -noprompt "$@"; }

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30000 -subj /CN=ca -keyout "$tmp/ca" -out ca.pem
# The certificate has a common name and no extensions, as many Kafka guides create it.
openssl req -newkey rsa:2048 -passout pass:key-pass -subj /CN=localhost -keyout "$tmp/encrypted" |
	openssl x509 -req -CA ca.pem -CAkey "$tmp/ca" -set_serial 2 -days 30000 -out "$tmp/cert"
openssl pkey -in "$tmp/encrypted" -passin pass:key-pass -out "$tmp/key"

pem() { openssl "${@:2}" -in "$tmp/key" -passout pass:key-pass | cat - "$tmp/cert" ca.pem >"$1"; }
cat ca.pem "$tmp/cert" "$tmp/encrypted" >req-reversed.pem
pem pkcs8-aes.pem pkcs8 -topk8
pem pkcs8-3des.pem pkcs8 -topk8 -v1 PBE-SHA1-3DES
pem pkcs8-md5.pem pkcs8 -topk8 -v1 PBE-MD5-DES -provider legacy -provider default
pem traditional.pem rsa -traditional -aes256

p12() { openssl pkcs12 -export -inkey "$tmp/key" -in "$tmp/cert" -certfile ca.pem -name broker -passout pass:store-pass "$@"; }
p12 -out openssl.p12
p12 -out openssl-legacy.p12 -legacy
openssl pkcs12 -in openssl.p12 -passin pass:store-pass -passout pass:key-pass -out bag-attributes.pem

from=(-importkeystore -srckeystore openssl.p12 -srcstorepass store-pass -alias broker -deststorepass store-pass)
trust=(-importcert -file ca.pem -alias CARoot -storepass store-pass)
kt "${from[@]}" -destkeystore keytool.jks -deststoretype JKS -destkeypass key-pass
kt "${trust[@]}" -keystore trust.jks -storetype JKS
kt "${trust[@]}" -keystore trust.p12
# Without -storetype, keytool writes PKCS12 whatever the file is called.
kt "${trust[@]}" -keystore combined-pkcs12.jks
kt "${from[@]}" -destkeystore combined-pkcs12.jks
