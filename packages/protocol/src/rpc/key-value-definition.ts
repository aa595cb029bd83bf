import * as generated from '../generated/waiter/v1/key_value.ts'
import { serialize } from './serialize.ts'

/** The generated service, with the faster encoding for watches, which send all tokens to each new router. */
export const KeyValueServiceService: generated.KeyValueServiceService = {
  ...generated.KeyValueServiceService,
  watch: {
    ...generated.KeyValueServiceService.watch,
    responseSerialize: response => serialize(generated.WatchResponse, response),
  },
}
