//! Threads of the core that tell JavaScript what happened: events go to one listener, on the thread of JavaScript.
//!
//! Two things use Node-API directly: napi-rs has no callback scopes, and never frees a cleanup hook that is removed.

use std::cell::Cell;
use std::ffi::c_void;
use std::io;
use std::ptr::{null, null_mut};
use std::rc::{Rc, Weak};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;

use napi::bindgen_prelude::{BufferSlice, Either3, FnArgs, FunctionRef};
use napi::threadsafe_function::{ThreadsafeFunctionCallMode, UnknownReturnValue};
use napi::{check_status, sys, Env, JsValue};

use crate::arguments::Result;
use crate::panics::{at_site, contain, lock, Site};

/// For `Channel::open`: whether the process waits for the last event, or may end before it.
pub const KEEPS_ALIVE: bool = false;
pub const IDLE: bool = true;

pub type Listener =
    FunctionRef<FnArgs<(u32, u32, f64, Either3<(), f64, BufferSlice<'static>>)>, UnknownReturnValue>;

/// What threads share with JavaScript.
pub trait Source: Send + Sync {
    /// Has the threads end, whatever they are doing.
    fn stop(&self);
    /// Hands over what has happened since the last time; true after the last event of all.
    fn deliver(&self, channel: &Channel) -> bool;
}

/// What comes with an event.
pub enum Payload<'a> {
    None,
    Number(usize),
    /// Copied into a new Buffer.
    Bytes(&'a [u8]),
}

/// Calls the thread-safe function. It is absent once the channel has closed.
type Waker = Mutex<Option<Box<dyn Fn() + Send>>>;

thread_local! {
    /// Within `Channel::deliver_after`, the waker of that channel until its first notification.
    static INTERCEPTED: Cell<*const Waker> = const { Cell::new(null()) };
}

#[derive(Clone, Default)]
pub struct Notifier(Arc<Waker>);

impl Notifier {
    /// Has `Source::deliver` called soon. Any thread may call it.
    pub fn notify(&self) {
        if INTERCEPTED.get() == Arc::as_ptr(&self.0) {
            INTERCEPTED.set(null());
        } else if let Some(wake) = &*lock(&self.0) {
            wake();
        }
    }
}

/// Connects a source with its listener. Its cleanup hook owns it, until the last event or the end of the environment.
pub struct Channel {
    env: Env,
    source: Arc<dyn Source>,
    listener: Listener,
    context: sys::napi_async_context,
    notifier: Notifier,
    threads: Cell<Vec<JoinHandle<()>>>,
}

impl Channel {
    /// `start` starts the threads.
    pub fn open<const IS_IDLE: bool>(
        env: Env,
        listener: Listener,
        source: Arc<dyn Source>,
        start: impl FnOnce(Notifier) -> io::Result<Vec<JoinHandle<()>>>,
    ) -> Result<Weak<Channel>> {
        let (name, mut context) = (env.create_string("predastore-core")?.raw(), null_mut());
        // SAFETY: the name is a string of this call.
        check_status!(unsafe { sys::napi_async_init(env.raw(), null_mut(), name, &mut context) })?;
        let (notifier, threads) = Default::default();
        let channel = Rc::new(Channel { env, source, listener, context, notifier, threads });
        let weak = Rc::downgrade(&channel);
        let deliver = env.create_function_from_closure::<(), _, _>("deliver", move |_| {
            if let Some(channel) = weak.upgrade() {
                channel.deliver();
            }
            Ok(())
        })?;
        let function = deliver.build_threadsafe_function().weak::<IS_IDLE>().build()?;
        *lock(&channel.notifier.0) = Some(Box::new(move || {
            // It fails only while the environment ends, when no listener is left.
            function.call((), ThreadsafeFunctionCallMode::NonBlocking);
        }));
        channel.threads.set(start(channel.notifier.clone()).inspect_err(|_| channel.source.stop())?);
        let owned = Rc::into_raw(channel.clone()).cast_mut().cast();
        // SAFETY: `stop` or `deliver` takes the pointer back. This hook runs before the function's, which is older.
        unsafe { sys::napi_add_env_cleanup_hook(env.raw(), Some(Channel::stop), owned) };
        Ok(Rc::downgrade(&channel))
    }

    /// Calls `listener(event, first, second, payload)`. An exception is the listener's bug, and is reported as one.
    pub fn tell(&self, event: u32, first: u32, second: f64, payload: Payload) {
        let payload = match payload {
            Payload::None => Ok(Either3::A(())),
            Payload::Number(number) => Ok(Either3::B(number as f64)),
            Payload::Bytes(bytes) => BufferSlice::copy_from(&self.env, bytes).map(Either3::C),
        };
        let call =
            |payload| self.listener.borrow_back(&self.env)?.call((event, first, second, payload).into());
        if let Err(error) = at_site(Site::Call, || payload.and_then(call)) {
            self.env.fatal_exception(error);
        }
    }

    /// For a callback of the event loop: runs `work`, which must not panic, and delivers its events directly. That saves
    /// three system calls and an iteration of the loop.
    pub fn deliver_after<T>(self: Rc<Self>, work: impl FnOnce() -> T) -> T {
        INTERCEPTED.set(Arc::as_ptr(&self.notifier.0));
        let result = work();
        if !INTERCEPTED.replace(null()).is_null() {
            return result;
        }
        let (env, mut handles, mut callback) = (self.env.raw(), null_mut(), null_mut());
        // SAFETY: a channel neither leaves the thread of its environment nor outlives it. The scopes close in reverse order.
        unsafe {
            sys::napi_open_handle_scope(env, &mut handles);
            // Closing this scope runs the microtasks.
            if sys::napi_open_callback_scope(env, null_mut(), self.context, &mut callback)
                == sys::Status::napi_ok
            {
                self.deliver();
                sys::napi_close_callback_scope(env, callback);
            } else {
                self.notifier.notify();
            }
            sys::napi_close_handle_scope(env, handles);
        }
        result
    }

    fn deliver(self: &Rc<Self>) {
        match contain(Site::Callback, || self.source.deliver(self)) {
            Some(true) => self.join(),
            Some(false) => return,
            // Sources notify only for their first event, which may still be waiting.
            None => return self.notifier.notify(),
        }
        let owned = Rc::as_ptr(self);
        // SAFETY: this drops the hook's reference. The caller has the only other one, so no delivery follows.
        unsafe {
            sys::napi_remove_env_cleanup_hook(self.env.raw(), Some(Channel::stop), owned.cast_mut().cast());
            Rc::decrement_strong_count(owned);
        }
    }

    fn join(&self) {
        for thread in self.threads.take() {
            let _ = thread.join();
        }
    }

    /// The process or the worker thread ends while ours run.
    unsafe extern "C" fn stop(channel: *mut c_void) {
        // SAFETY: made by `Rc::into_raw` in `open`; the hook runs once.
        unsafe { Rc::from_raw(channel.cast::<Channel>()) }.source.stop();
    }
}

impl Drop for Channel {
    fn drop(&mut self) {
        self.join();
        *lock(&self.notifier.0) = None;
        // SAFETY: made in `open`, and no scope uses it any more.
        unsafe { sys::napi_async_destroy(self.env.raw(), self.context) };
    }
}
