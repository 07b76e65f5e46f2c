//! Returns freed memory to the operating system.

use crate::node::{Answer, Call};

/// `trimMemory()`. glibc keeps free pages inside its heaps until it is asked; musl has no such call.
pub fn trim(call: &mut Call) -> Answer {
    #[cfg(target_env = "gnu")]
    // SAFETY: releases only pages that hold no allocation.
    unsafe {
        libc::malloc_trim(0);
    }
    call.answer(0.0)
}
