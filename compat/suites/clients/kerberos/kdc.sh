# Sourced by run: an MIT KDC on loopback, with its files in $work. The realm A.TEST trusts B.TEST.

export KRB5_CONFIG=$work/krb5.conf KRB5_KDC_PROFILE=$work/kdc.conf KRB5CCNAME=FILE:$work/tickets

kadmin() { kadmin.local -r "${REALM:-A.TEST}" -q "$*" >>"$work/kadmin.log" 2>&1; }

# add_principal NAME KEYTAB
add_principal() { kadmin addprinc -randkey +requires_preauth "$1" && kadmin ktadd -k "$2" "$1"; }

start_kdc() {
  local address realm
  address=127.0.0.1:$("$CLIENTS/broker" port)
  cat >"$KRB5_CONFIG" <<END
[libdefaults]
  default_realm = A.TEST
  dns_lookup_kdc = false
  dns_canonicalize_hostname = false
  qualify_shortname = ""
[domain_realm]
  localhost = A.TEST
[realms]
END
  printf '[kdcdefaults]\nkdc_listen = %s\nkdc_tcp_listen = %s\n[logging]\ndefault = FILE:%s\n[realms]\n' \
    "$address" "$address" "$work/kdc.log" >"$KRB5_KDC_PROFILE"

  for realm in A.TEST B.TEST; do
    printf '%s = {\n  kdc = %s\n}\n' $realm "$address" >>"$KRB5_CONFIG"
    printf '%s = {\n  database_name = %s\n  key_stash_file = %s\n}\n' $realm "$work/$realm" "$work/$realm.stash" >>"$KRB5_KDC_PROFILE"
    kdb5_util -r $realm -P master create -s >>"$work/kadmin.log" 2>&1
    REALM=$realm kadmin addprinc -pw trust krbtgt/A.TEST@B.TEST
  done
  krb5kdc -n -r A.TEST -r B.TEST >&2 &
}
