version: v2
plugins:
  - local: node_modules/.bin/protoc-gen-ts_proto
    out: packages/protocol/src/generated
    opt:
      - outputServices=grpc-js
      - importSuffix=.ts
      - forceLong=number
      - oneof=unions-value
      - useOptionals=none
      - esModuleInterop=true
      - outputClientImpl=true
      - annotateFilesWithVersion=false
      - outputJsonMethods=false
      - outputPartialMethods=false
