#!/bin/bash
# Releases a shop to two clusters and retires it again. It uses only commands and flags of the original Waiter.
set -euo pipefail
token=shop.example.com
clusters=(east west) tries=0

cat > token.yaml <<'YAML'
# $cpus and $version come from the pipeline.
cmd: ${server}
cpus: ${cpus}
mem: 128
version: "${version}"
https-redirect: no
metadata: &common {team: shop}
env: {<<: *common, DEBUG: "no", OPENS: "12:30", SINCE: "2020-01-02"}
YAML

for cluster in "${clusters[@]}"; do
  waiter --cluster "$cluster" create --idle-timeout-mins 5 "$token" --yaml token.yaml \
    --context.server "$SERVER" --context.cpus .25 --context.version 1.9 | grep '^Successfully'
done
waiter ping "$token" -t 7200

for cluster in "${clusters[@]}"; do waiter -c "$cluster" update "$token" --version 1.10; done
waiter start "$token"

runs_everywhere() {
  waiter show "$token" --json | "$PYTHON" -c '
import json, sys
running = [name for name, cluster in json.load(sys.stdin)["clusters"].items() for service in cluster["services"]
           if service["status"] == "Running" and service["effective-parameters"]["version"] == sys.argv[1]]
sys.exit(running != ["east", "west"])' "$1"
}
until runs_everywhere 1.10; do
  ((++tries < 60)) || { echo "1.10 did not start" >&2; exit 1; }
  sleep 1
done

waiter show "$token" --no-serv --yaml | "$PYTHON" -c '
import sys, yaml
for name, cluster in yaml.safe_load(sys.stdin)["clusters"].items():
    token = cluster["token"]
    assert token["env"] == {"team": "shop", "DEBUG": "no", "OPENS": "12:30", "SINCE": "2020-01-02"}, token
    print("released", name, repr(token["version"]), token["cpus"], token["https-redirect"])'

if waiter delete -f "$token"; then echo "deleted a token in use" >&2; exit 1; fi
waiter kill "$token" --no-ping < <(yes)
waiter delete -f "$token"
{ waiter show "$token" || true; } | grep 'No matching data found'
echo "retired $token"
