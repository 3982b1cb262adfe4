/** Erases the unused parts of pages. They hold deleted rows, which must not reach a backup. https://sqlite.org/fileformat2.html */
import { headerBytes } from '../files/pages.ts';

const freelistOffset = 32;
const largestRootOffset = 52;
const [inUse, freelistLeaf, freelistTrunk] = [0, 1, 2];
/** The sizes of b-tree page headers, by the first byte of the page. */
const treeHeaderBytes = new Map([
  [2, 12],
  [5, 12],
  [10, 8],
  [13, 8],
]);
/** An overflow page begins with a page number. Below this one, its first byte is not that of a b-tree page. */
const ambiguousPageCount = 2 ** 25;

export class FreeSpace {
  readonly #roles: Uint8Array;
  readonly #knowsTreePages: boolean;

  private constructor(roles: Uint8Array, knowsTreePages: boolean) {
    this.#roles = roles;
    this.#knowsTreePages = knowsTreePages;
  }

  /** Walks the freelist. */
  static async of(pageCount: number, read: (page: number) => Promise<Buffer>): Promise<FreeSpace> {
    const header = await read(1);
    const roles = new Uint8Array(pageCount + 1);
    for (let trunk = header.readUInt32BE(freelistOffset); trunk !== 0 && roles[trunk] === inUse;) {
      roles[trunk] = freelistTrunk;
      const page = await read(trunk);
      for (let at = 8; at < trunkEndOf(page); at += 4) roles[page.readUInt32BE(at)] = freelistLeaf;
      trunk = page.readUInt32BE(0);
    }
    // With auto-vacuum, a file has pointer map pages, which can begin with any byte.
    return new FreeSpace(
      roles,
      pageCount < ambiguousPageCount && header.readUInt32BE(largestRootOffset) === 0,
    );
  }

  erase(number: number, page: Buffer): void {
    const role = this.#roles[number];
    if (role === freelistLeaf) page.fill(0);
    else if (role === freelistTrunk) page.fill(0, trunkEndOf(page));
    else if (this.#knowsTreePages) eraseInTreePage(page, number === 1 ? headerBytes : 0);
  }
}

const trunkEndOf = (page: Buffer): number => 8 + 4 * page.readUInt32BE(4);

/** Erases the gap before the cells, and the freeblocks between them. */
function eraseInTreePage(page: Buffer, start: number): void {
  const ownHeaderBytes = treeHeaderBytes.get(page.readUInt8(start));
  if (ownHeaderBytes === undefined) return;
  const pointersEnd = start + ownHeaderBytes + 2 * page.readUInt16BE(start + 3);
  page.fill(0, pointersEnd, page.readUInt16BE(start + 5) || page.length);
  // Freeblocks are linked in ascending order, and the last one points to 0.
  for (let last = 0, at = page.readUInt16BE(start + 1); at > last; last = at, at = page.readUInt16BE(at))
    page.fill(0, at + 4, at + page.readUInt16BE(at + 2));
}
