//! Returns freed memory to the operating system.

use napi_derive::napi;

/// glibc keeps free pages inside its heaps until it is asked; musl has no such call.
#[napi(catch_unwind)]
pub fn trim_memory() {
    #[cfg(target_env = "gnu")]
    // SAFETY: releases only pages that hold no allocation.
    unsafe {
        libc::malloc_trim(0);
    }
}
