/**
 * Bounds the bytes in flight to a peer: those that are written to its connection, and not acknowledged. No frame can overtake them.
 * Without a bound, the OS buffers would be a queue of megabytes without priorities, and Node cannot limit those buffers. So the
 * sender limits what it writes, as BBR does (Cardwell et al., 2016): to what the path delivers in two round trips and
 * `inFlightDelayMs`, which allows for event-loop delay.
 *
 * At most once per round trip, the sender marks a frame, and the receiver acknowledges it immediately. This gives two samples:
 * - The round-trip time is the time until the acknowledgement. The minimum of the last ten seconds counts. If the path was never
 *   empty in that time, no sample shows its real round-trip time. Then the bound falls to its minimum for one sample.
 * - The rate comes from the bytes that were acknowledged meanwhile. The maximum of the last rounds counts. Only rounds in which the
 *   bound has held frames back make older rates expire. Since the bound allows two round trips, it can double in each round until
 *   the path is full.
 *
 * While all frames have one priority, none could overtake another. Then the bound is wider, so that the sender continues while the
 * receiver collects garbage, compiles, or waits for a CPU. Such a pause makes one round slow. So this bound does not fall below a
 * floor, which decays over time.
 *
 * Rejected alternatives: windows that only grow (as at QUIC's receivers), because after one good moment they allow a long queue for
 * ever; and measuring round trips with pings alone, because those are sent only while nothing else is.
 */
import { floatZero } from '../float-zero.ts';
import { ahead } from '../wire/sequence.ts';

export interface InFlightLimits {
  readonly inFlightBytesMin: number;
  readonly inFlightDelayMs: number;
}

/** The highest rate is remembered for this many rounds, and for as many before them. */
const roundsRemembered = 4;
const roundTripValidMs = 10_000;
/** The shortest time that clocks can measure. */
const elapsedMsMin = 0.05;
/** The wide bound: this many times `inFlightDelayMs`, but no more than Linux's buffers hold. */
const wide = { delays: 32, bytesMax: 4 * 1024 * 1024 } as const;
/** Its floor: a share of its highest value, because single samples are too high. It halves in this time. */
const floor = { share: 0.75, halfLifeMs: 200 } as const;

export class InFlight {
  readonly #limits: InFlightLimits;
  /** A frame that begins below it may end beyond it. */
  boundBytes: number;
  /** What may be in flight while all frames have one priority, if it is more than `boundBytes`. */
  wideBytes = 0;
  /** Bytes a millisecond: the highest rate of these rounds, and of the `roundsRemembered` before them. */
  #rate = floatZero;
  #rateBefore = floatZero;
  #rounds = 0;
  /** The floor of `wideBytes`, and when it was computed. */
  #floorBytes = floatZero;
  #floorAtMs = floatZero;
  #roundTripMs = Infinity;
  #roundTripAtMs = floatZero;
  /** The shortest round trip is too old: the bound is at its minimum until a new one has been measured. */
  #isStale = false;
  /** The bound has held something back since the frame was marked. */
  #hasHeldBack = false;
  #acknowledgedMs = floatZero;
  #isMarked = false;
  #marked = 0;
  #markedMs = floatZero;
  #acknowledgedAtMark = floatZero;
  #acknowledgedAtMarkMs = floatZero;

  constructor(limits: InFlightLimits) {
    this.#limits = limits;
    this.boundBytes = limits.inFlightBytesMin;
  }

  /** The highest recent rate; null if none has been measured. */
  get bytesPerMs(): number | null {
    return Math.max(this.#rate, this.#rateBefore) || null;
  }

  /** The shortest recent round-trip time; null if none has been measured. */
  get roundTripMs(): number | null {
    return this.#roundTripMs === Infinity ? null : this.#roundTripMs;
  }

  /** How long the path takes for this many bytes. Until a rate is measured: how long the first sample has taken so far. */
  deliveryMs(bytes: number, nowMs: number): number {
    const rate = this.bytesPerMs;
    if (rate !== null) return bytes / rate;
    return this.#isMarked ? nowMs - this.#markedMs : 0;
  }

  heldBack(): void {
    this.#hasHeldBack = true;
  }

  /**
   * Call this when a frame is written for the first time. While little is in flight the bound does not matter, and nothing is
   * measured.
   * @param inFlightBytes what was in flight before this frame.
   * @param acknowledgedBytes the session's total.
   * @returns true when the peer is to acknowledge this frame immediately.
   */
  wrote(sequence: number, inFlightBytes: number, acknowledgedBytes: number, nowMs: number): boolean {
    if (inFlightBytes === 0) this.#acknowledgedMs = nowMs;
    if (this.#isMarked || inFlightBytes * 4 < this.#limits.inFlightBytesMin) return false;
    this.#isMarked = true;
    this.#marked = sequence;
    this.#markedMs = nowMs;
    this.#acknowledgedAtMark = acknowledgedBytes;
    this.#acknowledgedAtMarkMs = this.#acknowledgedMs;
    this.#hasHeldBack = false;
    return true;
  }

  /** @param first the oldest sequence that is not acknowledged. */
  acknowledged(first: number, acknowledgedBytes: number, nowMs: number): void {
    this.#acknowledgedMs = nowMs;
    if (!this.#isMarked || ahead(first, this.#marked) <= 0) return;
    this.#isMarked = false;
    // Measured from the acknowledgement before the mark, so that several late acknowledgements that arrive together do
    // not look like a fast path.
    const forMs = Math.max(nowMs - this.#acknowledgedAtMarkMs, elapsedMsMin);
    const lastRate = (acknowledgedBytes - this.#acknowledgedAtMark) / forMs;
    this.#sampleRate(lastRate);
    this.#sampleRoundTrip(Math.max(nowMs - this.#markedMs, elapsedMsMin), nowMs);
    const { inFlightBytesMin, inFlightDelayMs } = this.#limits;
    const rate = this.#isStale ? 0 : Math.max(this.#rate, this.#rateBefore);
    this.boundBytes = Math.max(inFlightBytesMin, Math.ceil(rate * (2 * this.#roundTripMs + inFlightDelayMs)));
    // Uses the last round's rate, because a high rate is remembered as long as the bound holds nothing back.
    const wideBytes = Math.min(lastRate * wide.delays * inFlightDelayMs, wide.bytesMax);
    const sunk = this.#floorBytes / 2 ** ((nowMs - this.#floorAtMs) / floor.halfLifeMs);
    this.#floorBytes = Math.max(sunk, floor.share * wideBytes);
    this.#floorAtMs = nowMs;
    this.wideBytes = this.#isStale ? 0 : Math.ceil(Math.max(wideBytes, this.#floorBytes));
  }

  /**
   * Takes a sample of the rate. A round counts only if the bound has held frames back: otherwise the path could have
   * delivered more.
   */
  #sampleRate(rate: number): void {
    this.#rate = Math.max(this.#rate, rate);
    if (!this.#hasHeldBack || ++this.#rounds < roundsRemembered) return;
    this.#rounds = 0;
    this.#rateBefore = this.#rate;
    this.#rate = 0;
  }

  #sampleRoundTrip(ms: number, nowMs: number): void {
    if (this.#isStale || ms <= this.#roundTripMs) {
      this.#isStale = false;
      this.#roundTripMs = ms;
      this.#roundTripAtMs = nowMs;
    } else this.#isStale = nowMs - this.#roundTripAtMs >= roundTripValidMs;
  }
}
