/**
 * The manifests of `deploy/` on a real control plane, under steady writes: first start, an update, an update while a node crashes, three nodes to
 * five and back, all pods at once, a lost volume.
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { ControlPlane } from './control-plane.ts';
import { dataOf, hub, Kubelet } from './kubelet.ts';
import { Load } from './load.ts';
import { Presence } from './presence.ts';
import type { Rehearsal } from './rehearsal.ts';

const voters = ['db-0', 'db-1', 'db-2'];
const added = ['db-3', 'db-4'];
const crashMs = 20_000;

export async function rehearseKubernetes({
  command,
  folder,
  manifest,
  say,
}: Rehearsal & { readonly manifest: string }): Promise<readonly string[]> {
  const control = new ControlPlane(folder);
  const presence = new Presence(voters);
  const kubelet = new Kubelet({ command, control, folder, presence, say });
  const over = new AbortController();
  process.on('exit', () => {
    control.kill();
    kubelet.remove();
  });
  const nodes = [...voters, ...added].join();
  await command.run(`certs certs --cluster shop --nodes ${nodes} --clients load --hosts db`.split(' '));
  await control.start(hub);
  say('the control plane runs');
  await control.kubectl('apply', '-f', manifest);
  const running = kubelet.run(over.signal);
  const updated = (): Promise<string> =>
    control.kubectl('rollout', 'status', 'statefulset/db', '--timeout=20m');
  await presence.all();
  await updated();
  const load = new Load(folder, kubelet.addresses(voters));
  try {
    await load.start();
    presence.watch();

    say('an update');
    await control.kubectl('rollout', 'restart', 'statefulset/db');
    await updated();

    say('an update while db-0 crashes at each start');
    kubelet.pod('db-0').crashUntil(pause(crashMs));
    await control.kubectl('set', 'env', 'statefulset/db', 'CLUSTER_RACK=r1');
    await updated();
    await presence.all();

    say('three nodes to five and back');
    const at = (id: string, ...args: readonly string[]): Promise<string> =>
      command.run([...args, '--data', dataOf(id), '--timeout', '300']);
    await control.kubectl('scale', 'statefulset/db', '--replicas=5');
    await updated();
    say(`${added.join(' and ')} are spares`);
    for (const id of added.toReversed()) await at('db-0', 'remove', id);
    await control.kubectl('scale', 'statefulset/db', '--replicas=3');
    await updated();

    const failures = [...(await load.stop(kubelet.addresses(voters), say)), ...presence.failures];
    presence.watch(false);

    say('all pods at once, and db-1 has lost its volume');
    const old = voters.map((id) => kubelet.pod(id));
    void control.kubectl('delete', 'pods', '--all', '--wait=false');
    while (voters.some((id, i) => kubelet.pod(id) === old[i])) {
      if (kubelet.pod('db-1') === undefined)
        await rm(join(folder, dataOf('db-1')), { recursive: true, force: true });
      await pause(20);
    }
    await presence.all();
    await updated();
    return [...failures, ...(await load.lost(kubelet.addresses(voters)))];
  } finally {
    load.kill();
    over.abort();
    await running;
  }
}
