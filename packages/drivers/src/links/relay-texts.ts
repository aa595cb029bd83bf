/** The build replaces this module with the values that it exports, so a built Waiter needs neither sources nor rolldown. */
import { join } from 'node:path'
import { build } from 'rolldown'

const { output } = await build({
  input: join(import.meta.dirname, 'pod-relay-main.ts'),
  platform: 'node',
  write: false,
  output: { minify: true, comments: false },
})

/** The relay of a pod as one JavaScript module. It travels in the pod's spec, so any image with Node can run it. */
export const POD_RELAY_TEXT: string = output[0].code
