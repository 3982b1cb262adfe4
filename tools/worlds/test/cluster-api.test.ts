import { PortableClient } from '@cluster/manager/internal';
import { ClusterClient, ClusterNetworkManager } from '@cluster/manager/node';
import { simulatedManager } from '@cluster/manager/simulated';
import { World } from '@cluster/sim';
import { expect, test } from 'vitest';
import { calledMethods, uncalledMethods } from '../src/cluster/api-coverage.ts';

/** The own and inherited methods of an object, and those of its public fields. */
function methodsOf(name: string, object: object | null): string[] {
  if (object === null || object === Object.prototype) return [];
  const own = Object.entries(Object.getOwnPropertyDescriptors(object)).flatMap(([key, { value }]) => {
    if (typeof value === 'object') return methodsOf(`${name}.${key}`, value);
    return typeof value === 'function' && key !== 'constructor' ? `${name}.${key}` : [];
  });
  return [...own, ...methodsOf(name, Object.getPrototypeOf(object))];
}

const unused = (): Promise<never> => Promise.reject(new Error('this client sends nothing'));

test('the cluster simulation calls each public method of the manager and the client, or lists a reason', () => {
  const methods = [
    ...methodsOf('manager', ClusterNetworkManager.prototype),
    ...methodsOf('client', ClusterClient.prototype),
  ];
  new World({ seed: 1 }).spawn('n1', (ports) => {
    const messenger = { request: unused, ping: unused, close: unused };
    const client = new PortableClient({
      clock: ports.clock,
      messenger,
      nodes: [],
      queryTimeoutMs: 1,
      attemptTimeoutMs: 1,
    });
    methods.push(...methodsOf('manager', simulatedManager(ports, {})), ...methodsOf('client', client));
    return {};
  });
  const listed = [...calledMethods, ...Object.values(uncalledMethods).flat()];
  expect(listed.toSorted()).toEqual([...new Set(methods)].toSorted());
});
