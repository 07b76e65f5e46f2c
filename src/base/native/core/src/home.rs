//! Work of the core on the thread of JavaScript: Node's own event loop tells when one of its sockets has something.

use std::ffi::{c_int, c_void};
use std::os::fd::RawFd;
use std::rc::Weak;

use napi::{sys, Env};

use crate::arguments::Result;
use crate::events::Channel;
use crate::panics::{contain, Site};

const UV_POLL: c_int = 8;
const UV_READABLE: c_int = 1;

type PollCallback = unsafe extern "C" fn(*mut c_void, c_int, c_int);
type CloseCallback = unsafe extern "C" fn(*mut c_void);

// Node.js has them for addons; a handle is memory of as many bytes as it says.
extern "C" {
    fn uv_handle_size(kind: c_int) -> usize;
    fn uv_handle_set_data(handle: *mut c_void, data: *mut c_void);
    fn uv_handle_get_data(handle: *const c_void) -> *mut c_void;
    fn uv_poll_init(event_loop: *mut c_void, handle: *mut c_void, descriptor: c_int) -> c_int;
    fn uv_poll_start(handle: *mut c_void, events: c_int, callback: PollCallback) -> c_int;
    fn uv_unref(handle: *mut c_void);
    fn uv_close(handle: *mut c_void, callback: CloseCallback);
}

/// Who works there. It never calls JavaScript, which gets the events of a turn right after it.
pub trait Resident {
    /// Readable when there is something to do.
    fn poll(&self) -> RawFd;
    /// Does what there is to do; true when there never will be more.
    fn turn(&mut self) -> bool;
    /// JavaScript has handled the events of the turn.
    fn after_events(&mut self) {}
    /// After the last turn.
    fn leave(&mut self) {}
}

pub struct Home {
    worker: Box<dyn Resident>,
    channel: Weak<Channel>,
    env: sys::napi_env,
    handle: Vec<u128>,
}

impl Home {
    /// From now on the worker works whenever there is something to do, until it has ended.
    pub fn settle(env: Env, channel: Weak<Channel>, worker: Box<dyn Resident>) -> Result<()> {
        // SAFETY: the handle has room for what libuv keeps there, and lives until `free`, as the home does.
        unsafe {
            let event_loop = env.get_uv_event_loop()?;
            let room = uv_handle_size(UV_POLL).div_ceil(size_of::<u128>());
            let poll = worker.poll();
            let home =
                Box::into_raw(Box::new(Home { worker, channel, env: env.raw(), handle: vec![0; room] }));
            let handle: *mut c_void = (*home).handle.as_mut_ptr().cast();
            if uv_poll_init(event_loop.cast(), handle, poll) != 0 {
                drop(Box::from_raw(home));
                return Err("the event loop takes no more sockets".into());
            }
            uv_handle_set_data(handle, home.cast());
            // The listener of JavaScript keeps the process alive.
            uv_unref(handle);
            sys::napi_add_env_cleanup_hook(env.raw(), Some(Home::stop), home.cast());
            uv_poll_start(handle, UV_READABLE, Home::attend);
        }
        Ok(())
    }

    unsafe extern "C" fn attend(handle: *mut c_void, _: c_int, _: c_int) {
        // SAFETY: set in `settle`; only this thread has the home, until `free`.
        unsafe {
            let home = uv_handle_get_data(handle).cast::<Home>();
            // After a panic the descriptor is still readable, so the event loop calls again.
            let channel = (*home).channel.upgrade();
            let turn = || contain(Site::Callback, || (*home).worker.turn());
            let is_done = match channel {
                Some(channel) => channel.deliver_after(turn),
                None => turn(),
            };
            contain(Site::Callback, || (*home).worker.after_events());
            if is_done == Some(true) {
                sys::napi_remove_env_cleanup_hook((*home).env, Some(Home::stop), home.cast());
                Home::stop(home.cast());
            }
        }
    }

    unsafe extern "C" fn stop(home: *mut c_void) {
        // SAFETY: made in `settle`, and stopped once: by its own end, or by that of the process.
        unsafe {
            let home = home.cast::<Home>();
            contain(Site::Callback, || (*home).worker.leave());
            uv_close((*home).handle.as_mut_ptr().cast(), Home::free);
        }
    }

    unsafe extern "C" fn free(handle: *mut c_void) {
        // SAFETY: libuv has let go of the handle, and calls this once.
        let home = unsafe { Box::from_raw(uv_handle_get_data(handle).cast::<Home>()) };
        contain(Site::Callback, || drop(home));
    }
}
