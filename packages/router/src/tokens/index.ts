/** The copy of all tokens, and the rules for their size. The leader loads it without the rest of the router. */
export { TokenReplica } from './token-replica.ts'
export { fitDeletedToken, fitLiveToken, renderToken, type TokenFit, withToken } from './token-room.ts'
