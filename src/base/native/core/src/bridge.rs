//! Threads of the core that tell JavaScript what happened: events go to one listener, on the thread of JavaScript.

use std::ffi::c_void;
use std::io;
use std::ptr::null_mut;
use std::sync::Arc;
use std::thread::JoinHandle;

use napi_sys as sys;

use crate::node::{Call, Lent, Refusal};
use crate::panics::{contain, Site};

/// What threads share with JavaScript.
pub trait Source: Send + Sync {
    /// Has the threads end, whatever they are doing.
    fn stop(&self);
    /// Hands over what has happened since the last time; true after the last event of all.
    fn deliver(&self, teller: &Teller) -> bool;
}

/// Belongs to the thread-safe function and is freed with it.
pub struct Bridge {
    source: Arc<dyn Source>,
    function: sys::napi_threadsafe_function,
    threads: Vec<JoinHandle<()>>,
}

/// Node.js allows any thread to call it.
#[derive(Clone, Copy)]
pub struct Notifier(sys::napi_threadsafe_function);
// SAFETY: as above; the threads end before the function does.
unsafe impl Send for Notifier {}
// SAFETY: as above.
unsafe impl Sync for Notifier {}

impl Notifier {
    /// Has `Source::deliver` called soon.
    pub fn notify(&self) {
        // SAFETY: see `Bridge::stop` and `Bridge::deliver`: the function is released only after the threads were joined.
        unsafe {
            sys::napi_call_threadsafe_function(
                self.0,
                null_mut(),
                sys::ThreadsafeFunctionCallMode::nonblocking,
            )
        };
    }
}

impl Bridge {
    /// As `build`; a process that has nothing else to do ends.
    pub fn build_idle(
        call: &Call,
        source: Arc<dyn Source>,
        start: impl FnOnce(Notifier) -> io::Result<Vec<JoinHandle<()>>>,
    ) -> Result<(), Refusal> {
        let env = call.env;
        Bridge::build(call, source, |notifier| {
            // SAFETY: we are on the thread of `env`, which has just made the function.
            unsafe { sys::napi_unref_threadsafe_function(env, notifier.0) };
            start(notifier)
        })
    }

    /// Argument 0 of the call is the listener; `start` starts the threads.
    pub fn build(
        call: &Call,
        source: Arc<dyn Source>,
        start: impl FnOnce(Notifier) -> io::Result<Vec<JoinHandle<()>>>,
    ) -> Result<(), Refusal> {
        let bridge = Box::into_raw(Box::new(Bridge { source, function: null_mut(), threads: Vec::new() }));
        let text = "predastore-core";
        let mut name = null_mut();
        // SAFETY: the bridge lives until `free`, which Node.js calls when the function has ended.
        unsafe {
            sys::napi_create_string_utf8(call.env, text.as_ptr().cast(), text.len(), &mut name);
            let status = sys::napi_create_threadsafe_function(
                call.env,
                call.value(0),
                null_mut(),
                name,
                0,
                1,
                bridge.cast(),
                Some(Bridge::free),
                bridge.cast(),
                Some(Bridge::deliver),
                &mut (*bridge).function,
            );
            if status != sys::Status::napi_ok {
                drop(Box::from_raw(bridge));
                return Err("a function is expected for events".into());
            }
            (*bridge).threads = start(Notifier((*bridge).function)).map_err(|error| error.to_string())?;
            // Called before the function's own hook, because later ones go first.
            sys::napi_add_env_cleanup_hook(call.env, Some(Bridge::stop), bridge.cast());
        }
        Ok(())
    }

    /// The process or the worker thread ends while ours run.
    unsafe extern "C" fn stop(bridge: *mut c_void) {
        // SAFETY: the hook is removed before the bridge is freed.
        let bridge = unsafe { &mut *bridge.cast::<Bridge>() };
        bridge.source.stop();
        bridge.join();
    }

    fn join(&mut self) {
        for thread in self.threads.drain(..) {
            let _ = thread.join();
        }
    }

    unsafe extern "C" fn free(_: sys::napi_env, bridge: *mut c_void, _: *mut c_void) {
        // SAFETY: made by `Box::into_raw` in `build`, and freed once.
        let bridge = unsafe { Box::from_raw(bridge.cast::<Bridge>()) };
        contain(Site::Callback, || drop(bridge));
    }

    unsafe extern "C" fn deliver(
        env: sys::napi_env,
        function: sys::napi_value,
        bridge: *mut c_void,
        _: *mut c_void,
    ) {
        if env.is_null() {
            return;
        }
        // SAFETY: Node.js calls this on the thread of `env`, while the function and with it the bridge live.
        let bridge = unsafe { &mut *bridge.cast::<Bridge>() };
        match contain(Site::Callback, || bridge.source.deliver(&Teller { env, function })) {
            Some(true) => bridge.join(),
            Some(false) => return,
            // Sources notify only for their first event, which may still be waiting.
            None => return Notifier(bridge.function).notify(),
        }
        // SAFETY: the threads have ended, nobody calls the function any more.
        unsafe {
            sys::napi_remove_env_cleanup_hook(env, Some(Bridge::stop), (bridge as *mut Bridge).cast());
            sys::napi_release_threadsafe_function(
                bridge.function,
                sys::ThreadsafeFunctionReleaseMode::release,
            );
        }
    }
}

/// What comes with an event.
pub enum Payload<'a> {
    None,
    Number(usize),
    /// Copied into a new Buffer.
    Bytes(&'a [u8]),
}

/// The listener, while events are handed over.
pub struct Teller {
    env: sys::napi_env,
    function: sys::napi_value,
}

impl Teller {
    /// Calls `listener(event, first, second, payload)`.
    pub fn tell(&self, event: u32, first: u32, second: f64, payload: Payload) {
        let env = self.env;
        // SAFETY: the values live in a scope of their own; an exception is the listener's bug and reported as one.
        unsafe {
            let mut scope = null_mut();
            sys::napi_open_handle_scope(env, &mut scope);
            let mut values = [null_mut(); 4];
            sys::napi_create_uint32(env, event, &mut values[0]);
            sys::napi_create_uint32(env, first, &mut values[1]);
            sys::napi_create_double(env, second, &mut values[2]);
            sys::napi_get_undefined(env, &mut values[3]);
            match payload {
                Payload::None => {}
                Payload::Number(number) => drop(sys::napi_create_double(env, number as f64, &mut values[3])),
                Payload::Bytes(bytes) => {
                    let start = bytes.as_ptr().cast();
                    sys::napi_create_buffer_copy(env, bytes.len(), start, null_mut(), &mut values[3]);
                }
            }
            let mut receiver = null_mut();
            sys::napi_get_undefined(env, &mut receiver);
            let status =
                sys::napi_call_function(env, receiver, self.function, 4, values.as_ptr(), null_mut());
            if status == sys::Status::napi_pending_exception {
                let mut error = null_mut();
                sys::napi_get_and_clear_last_exception(env, &mut error);
                sys::napi_fatal_exception(env, error);
            }
            sys::napi_close_handle_scope(env, scope);
        }
    }

    /// Lets go of a value that was kept alive.
    pub fn release(&self, lent: Lent) {
        // SAFETY: made by `napi_create_reference` in this environment, and released once.
        unsafe { sys::napi_delete_reference(self.env, lent.into_reference()) };
    }
}
