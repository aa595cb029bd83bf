# The readiness probe of releases up to 0.3.0. Their pods still run it during an upgrade, and read it from this ConfigMap.
# Usage: bash check-ready.sh POD_IP PORT SERVICE_HOST SERVICE_PORT
# A Service without ready pods refuses all connections. So a pod that fails /ready leaves the Service only if another
# router there passes it. Release 0.2.0 has no /ready, and is judged by /status alone.

# ask HOST PORT PATH SECONDS prints the status of the response, or nothing if there is none in time.
ask() {
  timeout "$4" bash -c '
    exec 3<>"/dev/tcp/$0/$1" &&
      printf "GET %s HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n" "$2" >&3 &&
      read -r _ status _ <&3 &&
      echo "$status"' "$1" "$2" "$3" 2>/dev/null
}

status=$(ask "$1" "$2" /status 7)
if [ "$status" != 200 ]; then
  echo "/status answered ${status:-nothing}"
  exit 1
fi
[ "$(ask "$1" "$2" /ready 7)" = 503 ] || exit 0

# Each new connection to the Service reaches a random router, which may be this one.
others=$(for _ in 1 2 3 4 5 6 7 8; do ask "$3" "$4" /ready 2 & done)
if [[ $others == *200* ]]; then
  echo "/ready answered 503, and other routers are ready"
  exit 1
fi
