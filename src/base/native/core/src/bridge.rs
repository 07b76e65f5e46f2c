//! Threads of the core that tell JavaScript what happened: events go to one listener, on the thread of JavaScript.

use std::cell::Cell;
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
    /// The listener and its asynchronous context, for calls that do not go through `function`.
    listener: sys::napi_ref,
    context: sys::napi_async_context,
    threads: Vec<JoinHandle<()>>,
}

/// Node.js allows any thread to call it.
#[derive(Clone, Copy)]
pub struct Notifier(sys::napi_threadsafe_function, sys::napi_env);
// SAFETY: as above; the threads end before the function does.
unsafe impl Send for Notifier {}
// SAFETY: as above.
unsafe impl Sync for Notifier {}

impl Notifier {
    /// Has `Source::deliver` called soon.
    pub fn notify(&self) {
        // Panics are reported to the main thread, also from the event loop of a worker thread.
        if COLLECTED.get().is_some_and(|it| it.env == self.1 && it.first.is_none()) {
            return COLLECTED.set(Some(Notifications { env: self.1, first: Some(*self) }));
        }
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

thread_local! {
    /// Present within `Notifications::during`.
    static COLLECTED: Cell<Option<Notifications>> = const { Cell::new(None) };
}

/// The first notification of work that the event loop itself has called. Delivering it directly saves three system calls and an iteration
/// of the loop.
#[derive(Clone, Copy)]
pub struct Notifications {
    env: sys::napi_env,
    first: Option<Notifier>,
}

impl Notifications {
    /// `work` must not panic.
    pub fn during<T>(env: sys::napi_env, work: impl FnOnce() -> T) -> (T, Notifications) {
        let none = Notifications { env, first: None };
        COLLECTED.set(Some(none));
        let result = work();
        (result, COLLECTED.take().unwrap_or(none))
    }

    /// # Safety
    /// The event loop of `env` has called us, and has not run anything else since `during`.
    pub unsafe fn deliver(self) {
        let Notifications { env, first: Some(notifier) } = self else {
            return;
        };
        // SAFETY: only the event loop frees a bridge. Both scopes are closed in reverse order.
        unsafe {
            let (mut bridge, mut listener) = (null_mut(), null_mut());
            let (mut handles, mut callback) = (null_mut(), null_mut());
            sys::napi_get_threadsafe_function_context(notifier.0, &mut bridge);
            let (reference, context) =
                ((*bridge.cast::<Bridge>()).listener, (*bridge.cast::<Bridge>()).context);
            sys::napi_open_handle_scope(env, &mut handles);
            sys::napi_get_reference_value(env, reference, &mut listener);
            // Closing this scope runs the microtasks.
            if sys::napi_open_callback_scope(env, listener, context, &mut callback) == sys::Status::napi_ok {
                Bridge::deliver(env, listener, bridge, null_mut());
                sys::napi_close_callback_scope(env, callback);
            } else {
                notifier.notify();
            }
            sys::napi_close_handle_scope(env, handles);
        }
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
        let (function, listener, context) = (null_mut(), null_mut(), null_mut());
        let bridge =
            Box::into_raw(Box::new(Bridge { source, function, listener, context, threads: Vec::new() }));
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
            sys::napi_create_reference(call.env, call.value(0), 1, &mut (*bridge).listener);
            sys::napi_async_init(call.env, null_mut(), name, &mut (*bridge).context);
            (*bridge).threads =
                start(Notifier((*bridge).function, call.env)).map_err(|error| error.to_string())?;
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

    unsafe extern "C" fn free(env: sys::napi_env, bridge: *mut c_void, _: *mut c_void) {
        // SAFETY: made by `Box::into_raw` in `build`, and freed once.
        let bridge = unsafe { Box::from_raw(bridge.cast::<Bridge>()) };
        // SAFETY: both were made in `build`, in this environment.
        unsafe {
            sys::napi_async_destroy(env, bridge.context);
            sys::napi_delete_reference(env, bridge.listener);
        }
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
            None => return Notifier(bridge.function, env).notify(),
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
