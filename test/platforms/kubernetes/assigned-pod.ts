import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, chownSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expand } from '../../../packages/testkit/src/kubernetes/kubelet/environment.ts'
import { ROOT } from '../../support/released.ts'
import type { Manifest } from './manifests.ts'
import { ASSIGNED_ID } from './platform-rules.ts'

/** The mode of a volume to which the kubelet has given the pod's `fsGroup`. */
const VOLUME_MODE = 0o2770

/**
 * Mounts the programs of this machine and the volumes below a new root, and becomes the assigned user with group 0.
 * Its arguments are the root, the working directory, pairs of a source and a target, `--`, and the command.
 */
const ENTER = `root=$1 start=$2; shift 2
mount --bind "$root" "$root"
for name in usr bin lib lib64 sbin; do
  if [ -L /$name ]; then cp -P /$name "$root/"; elif [ -d /$name ]; then mkdir "$root/$name"; mount --bind /$name "$root/$name"; fi
done
mkdir "$root/dev" "$root/proc"
mount --rbind /dev "$root/dev"
mount -t proc proc "$root/proc"
while [ "$1" != -- ]; do mkdir -p "$root$2"; mount --bind "$1" "$root$2"; shift 2; done
shift
mount -o remount,bind,ro "$root"
exec chroot "$root" env -C "$start" setpriv --reuid=${ASSIGNED_ID} --regid=0 --groups=${ASSIGNED_ID} --no-new-privs --pdeathsig keep "$@"`

export interface PodPlace {
  readonly directory: string
  readonly name: string
  /** A loopback address. The pod shares the network of the tests. */
  readonly address: string
  /** The text of `/etc/hosts`. */
  readonly hosts?: string
}

/**
 * Runs the containers of a pod as OpenShift would: as a user without an account, with group 0, and with volumes that
 * belong to the pod's `fsGroup`. The root is read-only, and has this checkout at `/opt/waiter`. It needs root.
 */
export class AssignedPod implements AsyncDisposable {
  readonly #place: PodPlace
  readonly #children: { readonly child: ChildProcess; readonly closed: Promise<unknown> }[] = []
  /** What all containers have printed. */
  output = ''

  constructor(place: PodPlace) {
    this.#place = place
  }

  /** Creates the directory of a volume, unless it exists, and returns its path. */
  volume(name: string, files: Readonly<Record<string, string>> = {}): string {
    const path = join(this.#place.directory, 'volumes', name)
    mkdirSync(path, { recursive: true })
    chownSync(path, 0, ASSIGNED_ID)
    chmodSync(path, VOLUME_MODE)
    for (const [file, text] of Object.entries(files)) writeFileSync(join(path, file), text, { mode: 0o640 })
    return path
  }

  /** Resolves with the container's exit code. Without a `command`, it runs `waiter`, as Waiter's image does. */
  async run(container: Manifest): Promise<number> {
    const { command = ['node', '/opt/waiter/packages/cli/bin/waiter.mjs'], args = [], workingDir = '/' } = container
    const { directory, hosts = '' } = this.#place
    const root = join(directory, `root-${this.#children.length}`)
    mkdirSync(join(root, 'etc'), { recursive: true })
    writeFileSync(join(root, 'etc/hosts'), hosts)
    writeFileSync(join(root, 'etc/nsswitch.conf'), 'hosts: files\n')
    const mounts = container.volumeMounts.flatMap(({ name, subPath = '', mountPath }: Manifest) => [
      this.volume(join(name, subPath)),
      mountPath,
    ])
    const programs = [ROOT, '/opt/waiter', join(process.execPath, '..'), '/opt/node']
    // CRI-O makes the working directory the home of a user without an account.
    const env = this.#resolve(container.env, { PATH: '/opt/node:/usr/sbin:/usr/bin:/sbin:/bin', HOME: workingDir })
    const words = [...command, ...args].map(word => expand(word, env))
    const isolation = ['--mount', '--pid', '--fork', '--kill-child', 'setsid', 'sh', '-ec', ENTER, 'enter']
    const child = spawn('unshare', [...isolation, root, workingDir, ...programs, ...mounts, '--', ...words], { env })
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', piece => {
        this.output += piece
      })
    const closed = once(child, 'close')
    this.#children.push({ child, closed })
    return (await closed)[0]
  }

  #resolve(variables: Manifest[], defaults: Readonly<Record<string, string>>): Record<string, string> {
    const { name, address } = this.#place
    const fields: Manifest = { 'metadata.name': name, 'metadata.namespace': 'edge', 'status.podIP': address }
    const env = { ...defaults }
    for (const { name, value, valueFrom } of variables)
      env[name] = valueFrom ? fields[valueFrom.fieldRef.fieldPath] : expand(value, env)
    return env
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { child } of this.#children) child.kill('SIGKILL')
    await Promise.all(this.#children.map(({ closed }) => closed))
  }
}
