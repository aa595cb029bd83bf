import { randomUUID } from 'node:crypto'
import { Readable } from 'node:stream'
import { type HostEngine, unlessGone } from '@waiter/drivers/container-parts'

/** Podman mounts its init program here. With `-P`, the program only waits. */
const INIT = '/run/podman-init'
const NOBODY = '65534:65534'
/** A tar archive without entries. */
const EMPTY_TAR = Buffer.alloc(1024)
/** The limit on processes counts all those of the user `nobody` on the host. */
const LIMIT = { soft: 4_096, hard: 4_096 }

export interface GuardOptions {
  readonly labels: Readonly<Record<string, string>>
  /** The time after which Podman ends the guard by itself, also if Waiter has crashed. */
  readonly lifeMs: number
}

/**
 * Runs a build on Podman beside a guard container, and passes the path of the guard's PID namespace to it.
 *
 * Podman does not stop a `RUN` step when its client leaves, and has no call that does. But Linux kills all processes of
 * a PID namespace when its first one ends, so removing the guard stops the steps that run in its namespace.
 */
export async function withStepGuard<T>(
  { client, ownerId }: HostEngine,
  options: GuardOptions,
  work: (pidNamespace: string) => Promise<T>,
): Promise<T> {
  const image = `waiter.invalid/${ownerId}:guard`
  if ((await unlessGone(client.json({ method: 'GET', path: `/images/${image}/json` }))) === undefined) {
    const body = Readable.from([EMPTY_TAR], { objectMode: false })
    await client.json({ method: 'POST', path: '/libpod/images/import', query: { reference: image }, body })
  }
  const name = `waiter-build-${randomUUID()}`
  const path = `/containers/${name}`
  const spec = {
    name,
    image,
    labels: options.labels,
    init: true,
    entrypoint: [INIT, '-P'],
    user: NOBODY,
    read_only_filesystem: true,
    no_new_privileges: true,
    netns: { nsmode: 'none' },
    // Only the guard has this path. So the path below leads nowhere if another process gets the guard's PID.
    mounts: [{ type: 'proc', source: 'proc', destination: `/${name}` }],
    r_limits: [
      { type: 'nofile', ...LIMIT },
      { type: 'nproc', ...LIMIT },
    ],
    timeout: Math.ceil(options.lifeMs / 1000),
  }
  try {
    await client.json({ method: 'POST', path: '/libpod/containers/create', body: spec })
    await client.json({ method: 'POST', path: `${path}/start` })
    const { State } = await client.json<{ State: { Pid: number } }>({ method: 'GET', path: `${path}/json` })
    return await work(`/proc/${State.Pid}/root/${name}/1/ns/pid`)
  } finally {
    // The time limit and the next sweep end a guard that cannot be removed here.
    await client.json({ method: 'DELETE', path, query: { force: 1 } }).catch(() => undefined)
  }
}
