import { z } from 'zod'
import { imageSettings } from './image-settings.ts'
import { flag, integer, optionalFlag } from './schema-parts.ts'

/** Linux limits the path of a Unix socket. */
const SOCKET_CHARS_MAX = 107

export const containers = z
  .strictObject({
    socket: z
      .string()
      .regex(/^\//, 'the absolute path of a Unix socket, such as /var/run/docker.sock')
      .max(SOCKET_CHARS_MAX)
      .optional()
      .describe('The socket of Docker or Podman (`--containers`). Leave it out on a host that has no engine.'),
    'allow-commands': optionalFlag(
      "Whether services without an `image` may run. Under Waiter's account they can open the socket, too. Default: only with `one-user`.",
    ),
    'publish-ports': flag(
      false,
      'Publish ports even on one server with a root engine. Set it if Waiter cannot reach container addresses.',
    ),
    'separate-owners': optionalFlag(
      'Containers of different owners [cannot connect to each other](../operations/containers.md#separate-owners). Default: `true` with logins.',
    ),
    'pids-max': integer(
      { min: 16, max: 4_194_304, default: 4_096 },
      'The limit on processes and threads in one container.',
    ),
    ...imageSettings,
  })
  .optional()
  .describe(
    "Runs services with an `image` as [containers](../operations/containers.md) on Waiter's hosts. Default: off.",
  )

export type ContainerSettings = NonNullable<z.infer<typeof containers>>
