# Sourced by run: Samba's domain controller for AD.TEST, in namespaces with their own network, processes, /etc and /usr.
# The packages are unpacked and not installed, because an installation would start their services on this machine.

packages=(samba samba-ad-provision samba-dsdb-modules samba-vfs-modules ldb-tools python3-markdown krb5-user libsasl2-modules-gssapi-mit)
unpacked=$CACHE/samba
machine=10.9.0.1
password=Aa1-$RANDOM-$RANDOM-$RANDOM

unpack() (
  set -o errexit
  local missing archive top
  mkdir -p "$unpacked/archives" "$unpacked/usr"
  cd "$unpacked/archives"
  apt-get update -q
  missing=$(apt-get -s install --no-install-recommends "${packages[@]}" | awk '/^Inst/ { print $2 }')
  for archive in $missing; do
    apt-get -qq download "$archive"
    dpkg -x "${archive%:*}"_*.deb ..
  done
  for top in bin lib sbin; do [ ! -d ../$top ] || cp -a ../$top ../usr/; done
  touch ../complete
)

# enter_machine SCRIPT runs the script again inside the namespaces, in a folder that ends with them.
enter_machine() {
  if [ -z "${IN_DOMAIN:-}" ]; then
    unshare -nm true || { echo "skip: Samba needs root"; exit 0; }
    needs kcat ip=iproute2
    { flock 9 && { [ -e "$unpacked/complete" ] || unpack; }; } 9>"$CACHE/lock" >&2
    [ -e "$unpacked/complete" ] || { echo "skip: apt cannot fetch ${packages[*]}"; exit 0; }
    IN_DOMAIN=1 exec unshare -nmupf --kill-child --mount-proc "$1"
  fi

  mount -t tmpfs none /run && mount -t tmpfs none /var/log && mkdir /run/upper /run/work /run/files && cd /run/files &&
    mount -t overlay none -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work /etc &&
    mount -t overlay none -o "lowerdir=$unpacked/usr:/usr" /usr || { echo "skip: this machine cannot mount an overlay"; exit 0; }
  trap 'cp ./*.log "$BROKER_DIR"' EXIT
  PATH=$PATH:/usr/sbin
  unset KRB5_CONFIG KRB5_CLIENT_KTNAME KAFKA_OPTS
  export KRB5CCNAME=FILE:$PWD/tickets

  ip link set lo up
  ip address add $machine/24 dev lo
  hostname broker
  rm -f /etc/hosts /etc/resolv.conf /etc/krb5.conf
  printf '%s\n' '127.0.0.1 localhost' "$machine "{broker,bootstrap,other}.ad.test >/etc/hosts
  echo "nameserver $machine" >/etc/resolv.conf
  echo 'hosts: files dns' >/etc/nsswitch.conf
  printf '%s\n' '[libdefaults]' 'default_realm = AD.TEST' 'rdns = false' 'dns_canonicalize_hostname = false' >/etc/krb5.conf
}

kdc_listens() { (exec 3<>/dev/tcp/$machine/88) 2>/dev/null; }

start_domain() {
  samba-tool domain provision --targetdir="$PWD/ad" --realm=AD.TEST --domain=AD --host-name=dc --host-ip=$machine \
    --adminpass="$password" --option=interfaces=$machine/24 --option='bind interfaces only=yes' >provision.log 2>&1 || return
  # The provisioning makes the name server its own forwarder, so a query for a foreign name would circle.
  samba -i -M single -s ad/etc/smb.conf --option='server services=kdc,dns' --option='dns forwarder=' </dev/null >samba.log 2>&1 &
  until_true 60 kdc_listens
}

ad() { samba-tool "$@" -s "$PWD/ad/etc/smb.conf" >&2; }

# set_attribute ACCOUNT NAME VALUE
set_attribute() {
  printf '%s\n' "dn: CN=$1,CN=Users,DC=ad,DC=test" 'changetype: modify' "replace: $2" "$2: $3" | ldbmodify -H ad/private/sam.ldb >&2
}

# add_service ACCOUNT SPN... writes ACCOUNT.keytab with the first name alone, as ktpass does.
add_service() {
  local name
  ad user create "$1" "$password"
  set_attribute "$1" userPrincipalName "$2@AD.TEST"
  set_attribute "$1" msDS-SupportedEncryptionTypes 24
  ad user setpassword "$1" --newpassword="$password-2"
  for name in "${@:2}"; do ad spn add "$name" "$1"; done
  ad domain exportkeytab "$PWD/$1.keytab" --principal="$2"
}
