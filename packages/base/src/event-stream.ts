/** The content types of event streams: server-sent events, camera images, gRPC and other message streams. */
const EVENT_STREAM_TYPE =
  /^(?:text\/event-stream|multipart\/x-mixed-replace|application\/(?:grpc(?:-web(?:-text)?)?|connect|(?:x-)?ndjson|jsonl|json-seq|stream\+json))(?:$|[+;\s])/i

/** Whether a response of this type may stay open, and be idle, for a long time without being stuck. */
export function isEventStream(contentType: string | undefined): boolean {
  return contentType !== undefined && EVENT_STREAM_TYPE.test(contentType)
}
