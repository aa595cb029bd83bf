import type { RequestListener } from 'node:http'
import type { Labels, Pod } from '../objects.ts'

/** What a name of an image stands for. Names that the cluster does not know cannot be pulled. */
export type FakeImage =
  | {
      /**
       * A program of this machine; the container's `command` replaces it, `args` the arguments. It has to listen on the address
       * in `$POD_IP`, because all pods share this machine's ports.
       */
      readonly command: readonly string[]
      readonly env?: Readonly<Record<string, string>>
    }
  | {
      /**
       * Serves HTTP on `$PORT` from the test's own process, which is far cheaper. Mounted files are below `root`. Without a
       * listener the container runs, but never opens its port.
       */
      serve(container: { readonly pod: Pod; readonly env: Labels; readonly root: string }): RequestListener | undefined
      /** How long the container takes to start. The time scale of the cluster applies. */
      readonly startMs?: number
      readonly ignoresSigterm?: boolean
    }
  /** Runs no process: it is running and ready at once. */
  | 'no-process'

export type FakeImages = Readonly<Record<string, FakeImage>>
