// The error with which a simulated run ends when the product has broken a promise.

export class Violation extends Error {
  override readonly name = 'Violation';
}
