// The host's preload: the OpenTelemetry SDK for Node, exporting to memory. It records each process and thread that loads it.
/* oxlint-disable typescript/no-require-imports -- `node --require` needs CommonJS */
const { appendFileSync } = require('node:fs');
const { threadId } = require('node:worker_threads');
const {
  InMemorySpanExporter,
  NodeTracerProvider,
  SimpleSpanProcessor,
} = require('@opentelemetry/sdk-trace-node');

appendFileSync('preloads.txt', `${process.pid} ${threadId}\n`);
exports.exporter = new InMemorySpanExporter();
new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exports.exporter)] }).register();
