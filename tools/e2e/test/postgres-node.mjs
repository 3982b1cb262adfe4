// A node with the participant of the two-phase commit example.
import { postgres } from './participant.js';
import { attachToParent } from './programs/child.mjs';
import { runNode } from './programs/run-node.mjs';

const { databases, ...options } = attachToParent();
const participants = Object.fromEntries(
  Object.entries(databases).map(([name, url]) => [name, postgres(name, url)]),
);

await runNode({ ...options, participants }, (node) => ({
  /** Returns the rows of the last statement. */
  run: (statements) =>
    node.transactions
      .run(async (transaction) => {
        let rows;
        for (const [participant, sql, params] of statements)
          ({ rows } = await transaction.query(sql, { participant, params }));
        return { rows };
      })
      .catch(({ code, message }) => ({ code, message })),
}));
