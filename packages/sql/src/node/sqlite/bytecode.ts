/**
 * Reads the rows of an EXPLAIN. A list of values has three operations for each, so a statement of 1 MB can have over a million.
 * As objects, they would take several times the memory of the compiled statement.
 */
import type { SqlValue } from '@cluster/core/database/support';
import type { PreparedStatement } from './driver.ts';
import type { Operation } from './plans.ts';

/** Enough for a list of as many parameters as SQLite allows. */
export const programLengthMax = 100_000;

const operationOf = ([addr, opcode, p1, p2, p3, p4, p5]: readonly SqlValue[]): Operation => ({
  addr: Number(addr),
  opcode: opcode as string,
  p1: Number(p1),
  p2: Number(p2),
  p3: Number(p3),
  p4: p4 as string | null,
  p5: Number(p5),
});

/** Null: the program has more operations than `lengthMax`. */
export function readProgram(explain: PreparedStatement, lengthMax: number): readonly Operation[] | null {
  const program: Operation[] = [];
  for (const row of explain.rows()) if (program.push(operationOf(row)) > lengthMax) return null;
  return program;
}

/** The operations that build a list of values, without their addresses and operands. */
const listOperations = new Map<unknown, Operation>(
  ['Blob', 'IdxInsert', 'Int64', 'Integer', 'MakeRecord', 'Null', 'Real', 'String8', 'Variable'].map(
    (opcode) => [opcode, operationOf([-1, opcode, -1, -1, -1, null, 0])],
  ),
);

/** A program of any length, for an analysis of its loops and calls. The operations that build lists of values keep only their opcodes. */
export const readControlFlow = (explain: PreparedStatement): readonly Operation[] =>
  Array.from(explain.rows(), (row) => listOperations.get(row[1]) ?? operationOf(row));
