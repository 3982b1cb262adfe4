/** The guide's snippet for Stately's inspector, with its real bridge. A page on loopback stands in for the hosted user interface. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { root } from '@cluster/e2e/testing';
import { describe, expect, onTestFinished, test } from 'vitest';
import { executablePath } from '@cluster/e2e/testing/chromium';
import { usePackedLab } from './packed-lab.ts';

const guide = readFileSync(join(root, 'docs/guides/debug.md'), 'utf8');
const [, startBridge = ''] = /^node -e "(.*createInspectorServer\(\).*)"$/m.exec(guide) ?? [];
const [, snippet = ''] = /```js\n(import \{ xstateInspector[^]*?)```/.exec(guide) ?? [];

/** The bridge has no option for its address. */
const onLoopback = `
const { Server } = require('node:net');
const { listen } = Server.prototype;
Server.prototype.listen = function (port) {
  return listen.call(this, port, '127.0.0.1', () => console.log('listening'));
};`;

const userInterface = `<script>
addEventListener('message', ({ data: { type, name, snapshot } }) => document.body.append(JSON.stringify([type, name, snapshot?.value])));
parent.postMessage({ type: '@statelyai.connected' }, '*');
</script><body>`;

const startNode = `
import { startRaft } from '@cluster/raft/node';
const stateMachine = { apply: () => undefined, snapshot: () => new Uint8Array(), restore: () => undefined };
await startRaft({ nodeId: 'a', voters: ['a'], dataDir: 'a', stateMachine, trace: { onStep } });`;

async function serve(html: string): Promise<{ readonly port: number; close(): void }> {
  const server = createServer((_, response) => response.setHeader('content-type', 'text/html').end(html));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { port: (server.address() as AddressInfo).port, close: () => server.close().closeAllConnections() };
}

describe.skipIf(executablePath === undefined)("Stately's inspector (skipped without Chromium)", () => {
  const lab = usePackedLab(['raft'], ['@statelyai/inspect']);

  test('gets the actors and snapshots of a Raft node through the bridge', async () => {
    const start = (...args: readonly string[]): NodeJS.ReadableStream => {
      const child = spawn(process.execPath, args, {
        cwd: lab.directory(),
        env: {},
        stdio: ['ignore', 'pipe', 'inherit'],
      });
      onTestFinished(() => void child.kill('SIGKILL'));
      return child.stdout;
    };
    const [standIn, free] = [await serve(userInterface), await serve('')];
    onTestFinished(() => standIn.close());
    free.close();
    const options = JSON.stringify({
      port: free.port,
      url: `http://127.0.0.1:${standIn.port}/`,
      autoOpen: false,
    });
    await once(start('-e', onLoopback + startBridge.replace('Server()', `Server(${options})`)), 'data');
    const page = await lab.visit(`http://127.0.0.1:${free.port}/`);

    lab.write({ 'node.mjs': snippet.replace(':8080', `:${free.port}`) + startNode });
    start('node.mjs');
    const received = page.frameLocator('#inspector').locator('body');
    await received.getByText('{"leader":"steady"}').waitFor();
    expect(await received.innerText()).toContain('["@xstate.actor","raft.role"');
  });
});
