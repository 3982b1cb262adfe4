// The OpenTelemetry SDK is real, and so are the nodes.
import { context, propagation, SpanKind, trace } from '@opentelemetry/api';
import {
  InMemorySpanExporter,
  NodeTracerProvider,
  type ReadableSpan,
  SimpleSpanProcessor,
} from '@opentelemetry/sdk-trace-node';
import { silentLogger } from '@cluster/core';
import { KvDatabase } from '@cluster/transactions/testing';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { ClusterNetworkManager } from '../src/node.ts';
import { openTelemetry } from '../src/opentelemetry.ts';
import { statementSpan } from '../src/network/tracing/statement-span.ts';

const exporter = new InMemorySpanExporter();
const provider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] });
const nodes: ClusterNetworkManager[] = [];

beforeAll(async () => {
  // Spans must cross nodes whatever propagator the program has: here none.
  provider.register({ propagator: null });
  for (const nodeId of ['a', 'b', 'gateway']) {
    const node = await ClusterNetworkManager.create({
      nodeId,
      voters: ['a', 'b'],
      database: new KvDatabase(),
      inMemory: true,
      tracing: openTelemetry(),
      logger: silentLogger,
    });
    nodes.push(node);
    await node.start();
  }
  const [first, ...others] = nodes as [ClusterNetworkManager, ...ClusterNetworkManager[]];
  for (const node of others) await node.joinCluster(`127.0.0.1:${first.gossipAddress.port}`);
  await first.leadership.waitForLeader();
});
afterAll(async () => {
  await Promise.all(nodes.map((node) => node.stop()));
  await provider.shutdown();
  for (const api of [trace, context, propagation]) api.disable();
});
beforeEach(() => exporter.reset());

const { CLIENT: client, SERVER: server } = SpanKind;
const spans = (kind: SpanKind): readonly ReadableSpan[] =>
  exporter.getFinishedSpans().filter((span) => span.kind === kind);

it('a read and its execution on another node are one trace', async () => {
  await nodes[2]?.query('GET x');
  const [asked] = spans(client);
  const [answered] = spans(server);
  expect(asked?.attributes).toMatchObject({ 'db.system.name': 'cluster', 'db.query.text': 'GET x' });
  expect(['a', 'b']).toContain(asked?.attributes['cluster.node.id']);
  expect(answered?.attributes['cluster.peer.id']).toBe('gateway');
  expect(answered?.parentSpanContext?.spanId).toBe(asked?.spanContext().spanId);
});

it('a write through a gateway is one trace', async () => {
  await nodes[2]?.query('ADD x 1');
  const ids = new Set(exporter.getFinishedSpans().map((span) => span.spanContext().traceId));
  expect(spans(server).length).toBeGreaterThan(0);
  expect(ids.size).toBe(1);
});

it('an error names its code, and heartbeats have no spans', async () => {
  const message = { kind: 'Custom', topic: 'nobody', body: new Uint8Array(0) } as const;
  await expect(nodes[0]?.sendMessage('b', message)).rejects.toThrow();
  expect(spans(client)).toMatchObject([{ name: 'nobody', attributes: { 'cluster.node.id': 'b' } }]);
  expect(spans(client)[0]?.attributes['error.type']).toMatch(/^[A-Z]+_[A-Z_]+$/);
});

it.each([
  ['select a from "my towns" where b = ?', 'SELECT "my towns"', 'select a from "my towns" where b = ?'],
  ["INSERT INTO t VALUES ('secret', 5)", 'INSERT t', 'INSERT INTO t VALUES (?, ?)'],
  ['UPDATE t SET a = 1.5', 'UPDATE t', 'UPDATE t SET a = ?'],
  ['CREATE TABLE IF NOT EXISTS t (a)', 'CREATE t', 'CREATE TABLE IF NOT EXISTS t (a)'],
  ['', 'query', ''],
  ["SELECT ?, 'secret' /* secret */ FROM t -- secret", 'SELECT t', 'SELECT ?, ? FROM t'],
  [`SELECT '${'x'.repeat(4090)}', 'secret'`, 'SELECT', 'SELECT ?'],
])('the span of statement %#', (sql, summary, text) => {
  expect(statementSpan(sql, true)).toEqual({
    name: summary,
    attributes: { 'db.system.name': 'cluster', 'db.query.summary': summary, 'db.query.text': text },
  });
  expect(JSON.stringify(statementSpan(sql, false))).not.toContain('secret');
});
