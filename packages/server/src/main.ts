/** The entry point of `npm start`. */
import { launch } from './launch.ts'

await launch(process.argv.slice(2), { command: 'npm start --' })
