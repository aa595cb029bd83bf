import t from 'tap'
import { runLedger } from './ledger-run.ts'

t.test(
  'a single-instance application loses no write through updates, restarts, a killed leader and a bad version',
  async t => {
    const { lost, failures, mostAtOnce } = await runLedger({ rounds: 2, killedLeaders: 1, scalesToZero: false })
    t.strictSame({ lost, failures, mostAtOnce }, { lost: [], failures: [], mostAtOnce: 1 })
  },
)
