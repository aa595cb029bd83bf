#!/bin/bash
# Follows docs/operations/one-server.md over three boots. Only main.ts may start it, in its virtual machine.
[ -b /dev/ubda ] || exit 2
export HOME=/root
SLICE=/sys/fs/cgroup/system.slice/system-waiter.slice
say() { sed 's/^/scenario: /'; }
check() {
  if "${@:2}" >/tmp/out 2>&1; then echo "passed $1" | say; return; fi
  { echo "FAILED $1"; tail -n 20 /tmp/out; journalctl -u 'waiter*' -n 15 -o cat | cut -c1-300; } | say
  exec systemctl poweroff
}
within() { for _ in $(seq 80); do "$@" && return; sleep 0.5; done; false; }
setup() { "/srv/$1/node" "/srv/$1/dist/cli-main.js" setup "${@:2}" --yes; }
admin() { /opt/waiter/current/bin/waiter --config /etc/waiter/admin.json "$@"; }
visit() { curl -fsS -m 30 -H 'host: www.example.com' "http://127.0.0.1${1:-/}"; }
cgroup() { echo "/sys/fs/cgroup$(cut -d: -f3 "/proc/$(visit)/cgroup")"; }
has_instance() { [ "$(visit)" = "$instance" ]; }
is_limited() { cgroup; [[ $(cgroup) = $SLICE/waiter-instances.service/* && $(cat "$(cgroup)/memory.max") = $((128 << 20)) ]]; }
shares_cpu() { [[ $(cat "$(cgroup)/../cpu.weight") = 100 && $(cat $SLICE/waiter-instances.service/cpu.weight) = 50 ]]; }
status_says() { admin status www.example.com | tee /dev/stderr | grep -qi "$1"; }
is_blameless() { admin status www.example.com >/tmp/status && ! grep -i 'fail' /tmp/status; }
deploy() {
  mkdir -p /srv/site && cd /srv/site || return
  echo "const held = []
require('http').createServer((request, response) => {
  if (request.url === '/grow') while (held.length < 400) held.push(Buffer.alloc(2 ** 20, 1))
  response.end(String(process.pid))
}).listen(process.env.PORT0, process.env.HOST)" >server.js
  printf '%s\n' 'token: www.example.com' 'authentication: disabled' 'permitted-user: "*"' 'cmd: exec node server.js' \
    'mem: 128' 'max-instances: 1' 'always-on: true' >waiter-app.yaml
  admin deploy && instance=$(visit)
}
crash() {
  local main
  main=$(systemctl show -p MainPID --value waiter)
  kill -9 "$main" && within test ! -d "/proc/$main" && sleep 3 && within admin status && has_instance
}
crash_without_limits() {
  local service
  service=$(dirname "$(cgroup)")
  echo -memory >"$service/cgroup.subtree_control" && crash && is_limited
}
outgrow() { ! visit /grow && within status_says memory && journalctl -k | grep 'Memory cgroup out of memory'; }
reload() { systemctl reload waiter && has_instance; }
# A server with a shared account cannot close ports, and neither can this machine, which has no nftables.
upgrade() {
  mkdir -p /etc/systemd/system/waiter.service.d
  printf '[Service]\nEnvironment=WAITER_SCHEDULER_CONFIG__PROCESS__CLOSE_PORTS=false\n' >/etc/systemd/system/waiter.service.d/ports.conf
  sed -i '/^  process:/a\    close-ports: false\n    share-account: true' /etc/waiter/waiter.yaml && setup new && has_instance
}
undo() { setup new --undo && ! pgrep -u waiter -a; }
owner() { ps -o user:32= -p "$(visit)"; }
runs_alice_as() {
  rm -rf /etc/waiter /var/lib/waiter /var/cache/waiter && setup new "${@:2}" && deploy &&
    [ "$(owner)" = waiter ] && WAITER_ADMIN=true admin update www.example.com --admin --run-as-user alice --wait && [ "$(owner)" = "$1" ]
}
is_kept_out() {
  local path
  for path in /var/lib/waiter/cluster-secret /etc/waiter/{admin.json,waiter.yaml,tls/site.pem} "/proc/$(visit)/environ" "/proc/$(visit)/cwd/server.js"; do
    [ -e "$path" ] && ! setpriv --reuid=waiter --regid=waiter --clear-groups cat "$path" || return
  done
  ! find $SLICE ! -user root | grep . && grep CapEff "/proc/$(visit)/status" | tee /dev/stderr | grep -qx 'CapEff:.0*'
}

echo >>/srv/boots
boot=$(wc -l </srv/boots)
case $boot in
  1)
    echo "Linux $(uname -r), $(systemctl --version | head -n 1)" | say
    check 'setup of the last release' setup old
    check 'a deployment' deploy
    check 'an upgrade keeps the instance' upgrade
    check 'after the upgrade, kill -9 keeps the instance' crash
    ;;
  2)
    check 'the site is back after a reboot' within visit
    check 'the instance has its limit, apart from Waiter' is_limited
    check 'the service has its weight' shares_cpu
    instance=$(visit)
    check 'kill -9 keeps the instance, and adoption limits it again' crash_without_limits
    check 'a reload keeps the instance' reload
    ;;
  3)
    check 'the site is back after a power loss' within visit
    check 'the status does not blame the application' is_blameless
    check 'Linux enforces mem, and the status says so' outgrow
    check 'undo leaves no process' undo
    useradd --system alice
    check "with --accounts, a service runs under the machine's account of its user" runs_alice_as alice --accounts
    check 'undo leaves no process again' undo
    check 'on a new server, a service runs under an account that Waiter creates' runs_alice_as waiter-alice
    check 'it has its limit' is_limited
    check 'other accounts get no secret, and own no cgroup' is_kept_out
    ;;
esac
echo "finished boot $boot" | say
sync
[ "$boot" != 2 ] || exec systemctl poweroff --force --force
systemctl poweroff
