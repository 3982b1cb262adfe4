/**
 * Proves from SQLite's bytecode that a query cannot run for long without calling the row meter, which can stop it: see `row-meter.ts`.
 *
 * The program is a graph of operations. Every cycle in it has to call the meter, with three exceptions. A loop over a sorter or a coroutine
 * takes each row once, and an earlier loop has paid for that row. A loop over a temporary list, as for `IN`, may run again for each row of
 * another, so the sizes of these lists are multiplied, and limited. An unknown operation fails the proof.
 */
// oxlint-disable-next-line no-restricted-imports -- It only hides a function name from users' statements, and changes no result.
import { randomBytes } from 'node:crypto';
import type { Operation } from './plans.ts';

/**
 * The function that counts visited rows. Its name is secret: a write that called it would fail differently on replicas that do not define
 * it.
 */
export const rowMeter = `_cluster_row_${randomBytes(8).toString('hex')}`;

/** What a thread can afford between two calls of the meter. */
export interface ProgramLimits {
  readonly operationsMax: number;
  /** Of the product of the sizes of its lists. */
  readonly iterationsMax: number;
  /** Whether functions may take more than linear time in the length of their arguments, as `LIKE` does. */
  readonly allowsAnyFunction: boolean;
  /** Whether each virtual table of the query is known to find its next row as quickly as a function returns. */
  readonly allowsVirtualTables?: boolean;
}

const words = (text: string): ReadonlySet<string> => new Set(text.split(/\s+/));

/** Operations that take constant time, and continue with the next one. */
const quick = words(
  `Add AddImm Affinity AggFinal AggStep And BeginSubrtn BitAnd BitNot BitOr Blob Cast Close ClrSubtype CollSeq Column Concat Copy DeferredSeek Delete
  Divide Explain FilterAdd GetSubtype IdxDelete IdxInsert IdxRowid Insert Int64 IntCopy Integer IsTrue MakeRecord MemMax Move Multiply NewRowid Noop Not
  Null NullRow OffsetLimit OpenEphemeral OpenPseudo OpenRead Or Permutation Real RealAffinity Remainder ReopenIdx ResetSorter ResultRow RowData Rowid
  SCopy SeekHit Sequence SetSubtype ShiftLeft ShiftRight SoftNull SorterData SorterInsert SorterOpen String String8 Subtract Transaction Variable
  ZeroOrNull Compare`,
);
/** They may also continue at `p2`. A subroutine counts as a call that returns. */
const quickJumps = words(
  `DecrJumpZero ElseEq Eq Filter Found Ge Gosub Gt IdxGE IdxGT IdxLE IdxLT If IfEmpty IfNoHope IfNot IfNotOpen IfNotZero IfNullRow IfPos IsNull IsType Last
  Le Lt MustBeInt Ne Next NotExists NotFound NotNull Once Prev Rewind RowSetTest SeekGE SeekGT SeekLE SeekLT SeekRowid SeekScan SequenceTest Sort
  SorterCompare SorterSort`,
);
/** Functions whose work is linear in the length of their arguments. */
const linearFunctions =
  /^(->>?|abs|coalesce|date|datetime|hex|ifnull|json|json_array|json_extract|json_object|json_type|julianday|length|lower|max|min|nullif|round|strftime|substr|substring|time|typeof|unicode|unixepoch|upper)\(|^trim\(1\)/;
/** The size that counts for a list of rows from tables. The meter limits its real size. */
const dataListSize = 1000;

export const isFunction = ({ opcode }: Operation): boolean => /^(Pure)?Func(tion)?$/.test(opcode);
const isMeter = (operation: Operation): boolean =>
  isFunction(operation) && operation.p4 === `${rowMeter}(-1)`;
const isStep = ({ opcode }: Operation): boolean => opcode === 'Next' || opcode === 'Prev';

/**
 * Whether the work is bounded from any operation to the next call of the meter, or to the end.
 * @param until `row`: or to the next result row, for a caller that limits the rows.
 */
export function isBoundedProgram(
  program: readonly Operation[],
  until: 'row' | 'end',
  limits: ProgramLimits,
): boolean {
  if (program.length > limits.operationsMax) return false;
  const cursorsOf = (opcode: string): ReadonlySet<number> =>
    new Set(program.filter((operation) => operation.opcode === opcode).map(({ p1 }) => p1));
  const [lists, sorted] = [cursorsOf('OpenEphemeral'), cursorsOf('Sort')];
  let iterations = 1;
  const edges: (readonly number[])[] = [];
  for (const operation of program) {
    const { addr, opcode, p1, p2, p4 } = operation;
    const isListStep = isStep(operation) && lists.has(p1);
    if (isListStep && !sorted.has(p1)) iterations *= sizeOfList(program, p1);
    if (opcode === 'EndCoroutine') iterations *= yieldsOf(program, p1);
    let next: readonly number[] | null;
    if (isMeter(operation)) next = [];
    else if (isFunction(operation))
      next = limits.allowsAnyFunction || linearFunctions.test(p4 ?? '') ? [addr + 1] : null;
    else if (limits.allowsVirtualTables === true && /^V(?:Open|Column|Filter|Next)$/.test(opcode))
      next = opcode === 'VFilter' || opcode === 'VNext' ? [addr + 1, p2] : [addr + 1];
    else if (opcode === 'ResultRow' && until === 'row') next = [];
    else if (repeatsWithNulls(program, operation)) next = [];
    else if (isListStep || opcode === 'SorterNext') next = [addr + 1];
    // The consumer of a coroutine jumps when that has ended. The coroutine itself has no such target.
    else if (opcode === 'Yield') next = [p2 === 0 ? addr + 1 : p2];
    else next = successorsOf(operation);
    if (next === null || iterations > limits.iterationsMax) return false;
    edges.push(next);
  }
  return isAcyclic(edges);
}

/**
 * Whether the loop is over a short list of values, or each iteration begins with a call of the meter.
 * @param loop the operation that ends it.
 */
export function isLimitedLoop(program: readonly Operation[], loop: Operation): boolean {
  const isList =
    isStep(loop) && program.some(({ opcode, p1 }) => opcode === 'OpenEphemeral' && p1 === loop.p1);
  if (isList) return sizeOfList(program, loop.p1) < dataListSize;
  const first = program
    .slice(loop.p2, loop.addr)
    .find(({ opcode }) => !quick.has(opcode) && !/^Idx[GL][ET]$/.test(opcode));
  return first !== undefined && isMeter(first);
}

/** Null: the operation may take long. */
function successorsOf({ addr, opcode, p1, p2, p3 }: Operation): readonly number[] | null {
  if (quick.has(opcode)) return [addr + 1];
  if (quickJumps.has(opcode)) return p2 === 0 ? [addr + 1] : [addr + 1, p2];
  switch (opcode) {
    case 'Halt':
    case 'EndCoroutine':
      return [];
    case 'Init':
    case 'Goto':
      return [p2];
    case 'Jump':
      return [p1, p2, p3];
    case 'Return':
      return p3 === 0 ? [] : [addr + 1];
    case 'InitCoroutine':
      return [p2 === 0 ? addr + 1 : p2, p3];
    default:
      return null;
  }
}

/** A `LEFT JOIN` without a match jumps back into its loop once, with NULLs. There it sets the flag that skips this jump. */
function repeatsWithNulls(program: readonly Operation[], { addr, opcode, p2 }: Operation): boolean {
  if (opcode !== 'Goto' || p2 > addr) return false;
  let at = addr - 1;
  while (program[at]?.opcode === 'NullRow') at--;
  const [test, target] = [program[at], program[p2]];
  const setsFlag = target?.opcode === 'Integer' && target.p1 === 1 && target.p2 === test?.p1;
  return setsFlag && test.opcode === 'IfPos' && test.p2 === addr + 1 && test.p3 === 0;
}

function sizeOfList(program: readonly Operation[], cursor: number): number {
  const fills = ({ opcode, p1 }: Operation): boolean => p1 === cursor && /^(Idx)?Insert$/.test(opcode);
  const first = program.findIndex(({ opcode, p1 }) => opcode === 'OpenEphemeral' && p1 === cursor);
  const filling = program.slice(first, program.findLastIndex(fills) + 1);
  const isLiteral = filling.every((one) => quick.has(one.opcode) || isFunction(one) || one.opcode === 'Once');
  return isLiteral && filling.length > 0 ? filling.filter(fills).length : dataListSize;
}

/** A coroutine for `VALUES` yields once for each row, without a loop. */
const yieldsOf = (program: readonly Operation[], register: number): number =>
  Math.max(
    1,
    program.filter(({ opcode, p1, p2 }) => opcode === 'Yield' && p1 === register && p2 === 0).length,
  );

/** Kahn's algorithm. */
function isAcyclic(edges: readonly (readonly number[])[]): boolean {
  const incoming = edges.map(() => 0);
  for (const targets of edges) for (const to of targets) incoming[to] = (incoming[to] ?? 0) + 1;
  const removed = incoming.flatMap((count, at) => (count === 0 ? [at] : []));
  for (const from of removed)
    for (const to of edges[from] ?? []) if ((incoming[to] = (incoming[to] ?? 0) - 1) === 0) removed.push(to);
  return removed.length === incoming.length;
}
