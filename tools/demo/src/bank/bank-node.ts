/**
 * The extra work of a node in `demo --bank`: it runs a teller of the nemesis on three SQLite shards, and counts the money in its replicas.
 */
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { accounts, branches, firstGroup, openingBalance, statements, Teller } from '@cluster/nemesis/bank';
import type { BankAct, FromNode } from '../protocol.ts';

const timeoutMs = 20_000;

/** @returns the handler of the story's requests. */
export function bankNode(
  manager: ClusterNetworkManager,
  tell: (message: FromNode) => void,
): (act: BankAct) => Promise<void> {
  const teller = new Teller(manager, (evidence) => tell({ kind: 'evidence', evidence }));
  return async (act) => {
    if (act === 'found') await createAccounts(manager);
    if (act === 'open') teller.open();
    if (act === 'close') await teller.close();
    if (act === 'count')
      tell({
        kind: 'counted',
        cents: await countMoney(manager),
        inDoubt: await manager.transactions.inDoubt(),
      });
    tell({ kind: 'bank', act });
  };
}

/** Creates the funded accounts of all branches in one transaction. */
const createAccounts = (manager: ClusterNetworkManager): Promise<void> =>
  manager.transactions.run(
    async (transaction) => {
      for (const participant of branches) {
        await transaction.query(statements.schema, [], { participant });
        for (let id = 0; id < accounts; id++)
          await transaction.query('INSERT INTO account VALUES (?, ?, NULL)', [id, openingBalance], {
            participant,
          });
      }
    },
    { timeoutMs },
  );

async function countMoney(manager: ClusterNetworkManager): Promise<number> {
  const reads = branches.map((_, i) => manager.read(statements.sum, { group: firstGroup + i, timeoutMs }));
  return (await Promise.all(reads)).reduce((cents, { rows }) => cents + Number(rows[0]?.[0]), 0);
}
