import type { sendUnaryData } from '@grpc/grpc-js'
import { toServiceError } from './call-unary.ts'

type UnaryAnswer = <T>(callback: sendUnaryData<T>, work: () => Promise<T>) => void

/** Creates a function that answers a unary call with the result of `work`, or with its error. */
export function createUnaryAnswer(onError?: (error: unknown) => void): UnaryAnswer {
  const answer = async <T>(callback: sendUnaryData<T>, work: () => Promise<T>): Promise<void> => {
    try {
      callback(null, await work())
    } catch (error) {
      onError?.(error)
      callback(toServiceError(error))
    }
  }
  return (callback, work) => void answer(callback, work)
}
