/** The calls between a leader and the tasks of the hosts, in place of `TaskClients`. They carry no fence. */
import { type HostTasks, schedulerError } from '@waiter/schedulers'
import { AS_IS } from '../sim-clients.ts'
import type { ServerEnd } from '../sim-network.ts'
import type { SimProcess } from '../sim-time.ts'
import type { SimMachine } from './sim-machine.ts'
import type { TokenWorld } from './token-world.ts'

type Call = (tasks: HostTasks) => Promise<unknown>

export function serveTasks(world: TokenWorld, { name, process, tasks }: SimMachine): void {
  const serve = (_kind: string, stream: ServerEnd): void => {
    const answer = async (call: Call): Promise<void> => {
      stream.write({ value: await call(tasks) })
      stream.end()
    }
    stream.on('data', ({ call }: { readonly call: Call }) => void answer(call))
  }
  world.network.listen(`${name}-tasks`, { process, serve })
}

/** If a call fails, the caller cannot tell whether the host has carried it out. */
export function connectTasks(world: TokenWorld, process: SimProcess): HostTasks {
  const send = <Result>(place: string, call: (tasks: HostTasks) => Promise<Result>): Promise<Result> =>
    new Promise((resolve, reject) => {
      const stream = world.network.connect(process, `${place}-tasks`, 'task', AS_IS).clientEnd
      const fail = (): void => reject(schedulerError('WTR_HOST_UNREACHABLE', 'The host does not answer.'))
      stream.on('error', fail).on('end', fail)
      stream.on('data', ({ value }: { readonly value: Result }) => resolve(value))
      stream.write({ call })
    })
  return {
    check: (place, definition) => send(place, tasks => tasks.check(place, definition)),
    list: place => send(place, tasks => tasks.list(place)),
    start: (task, order) => send(task.place, tasks => tasks.start(task, order)),
    read: async (task, query) => {
      const report = await send(task.place, tasks => tasks.read(task, query))
      return { ...report, state: world.mutant?.taskState?.(report.state) ?? report.state }
    },
    send: (task, input) => send(task.place, tasks => tasks.send(task, input)),
    stop: (task, why) => send(task.place, tasks => tasks.stop(task, why)),
    keepFiles: (task, code) => send(task.place, tasks => tasks.keepFiles(task, code)),
  }
}
