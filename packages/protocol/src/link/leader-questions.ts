/** The queries that the leader itself sends to routers, by topic. */
export interface LeaderQuestions {
  /** Returns true if this router can reach another one by gossip. The leader asks before it declares that one dead. */
  'hears-router': { readonly argument: { readonly routerId: string }; readonly answer: boolean }
}
