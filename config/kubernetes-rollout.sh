#!/bin/sh
# Replaces the outdated pods of kubernetes.yaml, one at a time. It evicts them, so the disruption
# budget keeps a healthy pod while another is not ready. It can be interrupted and run again.
#
# Usage: sh kubernetes-rollout.sh [OPTION OF KUBECTL]...
set -eu

while :; do
    state=$(kubectl "$@" get statefulset martlet -o "jsonpath={.metadata.namespace},\
{.metadata.generation},{.status.observedGeneration},{.status.updateRevision},\
{.spec.replicas},{.status.availableReplicas}")
    IFS=, read -r namespace generation observed revision replicas available <<END
$state
END
    if [ "$generation" = "$observed" ] && [ "$replicas" = "$available" ]; then
        outdated=$(kubectl "$@" get pods -o 'jsonpath={.items[*].metadata.name}' \
            -l "app.kubernetes.io/name=martlet,controller-revision-hash,\
controller-revision-hash!=$revision")
        [ -n "$outdated" ] || break
        pod=${outdated##* }
        echo "Evicting $pod"
        # A refusal is printed, and tried again.
        printf '{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "%s"}}' "$pod" |
            kubectl "$@" create --raw "/api/v1/namespaces/$namespace/pods/$pod/eviction" -f - \
                >/dev/null || :
    else
        echo "Waiting: ${available:-0} of $replicas pods are available"
    fi
    sleep 5
done
echo 'All pods are up to date'
