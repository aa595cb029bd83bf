// Starts the namespaces with an engine from outside.
import { type ChildProcess, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { dirname, join } from 'node:path'
import { findMissing, KEEPER } from '../../support/namespaces/keeper.ts'
import type { EngineKind } from './layout.ts'

/** `.ci/run` installs them. The `docker` command is only a client, which the tests do not need. */
const PROGRAMS = {
  docker: ['dockerd', 'containerd', 'runc', 'docker-init'],
  podman: ['podman', 'conmon', 'crun', 'catatonit'],
  both: [
    ...['docker-registry', 'busybox', 'perl', 'ip', 'iptables', 'unshare', 'nsenter'],
    ...['pebble', 'curl', 'openssl', 'systemd-analyze'],
  ],
}
/** With these variables, a program would look for another engine, another login or a proxy. */
const LEADS_OUTSIDE = /^(?:DOCKER_|CONTAINERS?_|REGISTRY_|XDG_RUNTIME_DIR$|(?:https?|all)_proxy$)/i

/** Says why this machine cannot run the engine, if it cannot. */
export function findObstacle(kind: EngineKind): string | undefined {
  return findMissing([...PROGRAMS[kind], ...PROGRAMS.both], kind === 'podman' ? ['/usr/lib/cni/bridge'] : [])
}

/** Runs a command beside a new engine. Everything ends with the command, or with this process even after SIGKILL. */
export function runWithEngine(kind: EngineKind, command: readonly string[], stdout: 'inherit' | 'pipe'): ChildProcess {
  const host = ['bash', join(import.meta.dirname, 'host.sh'), 'a']
  const init = [process.execPath, join(import.meta.dirname, 'init-main.ts'), kind]
  const variables = Object.entries(process.env).filter(([name]) => !LEADS_OUTSIDE.test(name))
  // A signal to this process's group must not end the keeper before it has cleaned up.
  return spawn('bash', [KEEPER, `/run/waiter-engine-${randomUUID()}.pid`, ...host, ...init, ...command], {
    detached: true,
    env: { ...Object.fromEntries(variables), PATH: `${dirname(process.execPath)}:${process.env['PATH']}` },
    stdio: ['pipe', stdout, 'inherit', 0],
  })
}
