# Runs inside the cluster after a failure, because all logs end with the cluster.
kubectl() { command kubectl --request-timeout=10s "$@"; }
{
  tail --lines=3 /run/cluster/logs/*
  kubectl get nodes,pods --all-namespaces --output=wide | head --lines=60
  kubectl get events --all-namespaces --field-selector=type=Warning --sort-by=lastTimestamp | tail --lines=20
  for pod in $(kubectl get pods --namespace=waiter --output=name); do
    echo "==> $pod <=="
    # A node that retries something repeats a message, so each one is shown once.
    kubectl logs --namespace=waiter "$pod" | awk -F '"msg":' '!seen[$NF]++' | tail --lines=20
  done
} 2>&1 | cut --characters=-400
