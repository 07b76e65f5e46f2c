// The body of a listing whose page a gateway worker still has to build, from an excerpt of the view. The
// request has passed every check by then, and the excerpt is proven current.

import { BufferBody } from '../../../base/core/body.ts';
import type { ExcerptIndex } from '../../../metadata/view/listing-excerpt.ts';
import type { AccountFields } from '../account-fields.ts';

/** What `finishListing` needs beside the request and the bytes. */
export interface ListingOrder {
  readonly index: ExcerptIndex;
  /** That of every object. Undefined if the page shows none. */
  readonly owner: AccountFields | undefined;
}

export class DeferredListing extends BufferBody {
  readonly order: ListingOrder;

  constructor(order: ListingOrder, bytes: Uint8Array) {
    super(bytes);
    this.order = order;
  }
}
