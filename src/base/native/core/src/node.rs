//! The little of Node-API that the entry points need: arguments that are checked, exceptions, work on the thread pool.
//!
//! All `unsafe` about JavaScript's memory is here. Whatever is passed wrongly throws a TypeError and touches nothing.

use std::any::Any;
use std::ffi::{c_char, c_void};
use std::ptr::null_mut;

use napi_sys as sys;

use crate::panics::{contain, Site};

const ARGUMENTS_MAX: usize = 12;
const VIEWS_MAX: u32 = 4096;
const PANICKED: &str = "the native core failed";
/// Distinguishes our handles from the external values of other addons. Chosen at random.
static HANDLE_TAG: TypeTag = [0x6f1c_93d2_a57e_40b8, 0xc2e4_0a7b_5d19_86f3];

/// `napi_type_tag`
type TypeTag = [u64; 2];

// Node-API 8; napi-sys does not declare them.
extern "C" {
    fn napi_type_tag_object(
        env: sys::napi_env,
        value: sys::napi_value,
        tag: *const TypeTag,
    ) -> sys::napi_status;
    fn napi_check_object_type_tag(
        env: sys::napi_env,
        value: sys::napi_value,
        tag: *const TypeTag,
        matches: *mut bool,
    ) -> sys::napi_status;
}

/// Why a call is refused; becomes the message of a TypeError.
pub type Refusal = String;
pub type Answer = Result<sys::napi_value, Refusal>;

/// Wraps a function of this crate for Node-API.
macro_rules! entry {
    ($function:path) => {{
        unsafe extern "C" fn call(
            env: napi_sys::napi_env,
            info: napi_sys::napi_callback_info,
        ) -> napi_sys::napi_value {
            unsafe { crate::node::run(env, info, $function) }
        }
        call
    }};
}
pub(crate) use entry;

type Entry = unsafe extern "C" fn(sys::napi_env, sys::napi_callback_info) -> sys::napi_value;

pub fn export(env: sys::napi_env, exports: sys::napi_value, name: &str, entry: Entry) {
    let mut function = null_mut();
    let mut text = null_mut();
    // SAFETY: the name is passed with its length; both values live in the caller's scope.
    unsafe {
        let at = name.as_ptr().cast::<c_char>();
        sys::napi_create_function(env, at, name.len(), Some(entry), null_mut(), &mut function);
        sys::napi_create_string_utf8(env, at, name.len(), &mut text);
        sys::napi_set_property(env, exports, text, function);
    }
}

/// Calls `function` and turns a refusal or a panic into an exception.
///
/// # Safety
/// `env` and `info` come from Node.js and are valid during the call.
pub unsafe fn run(
    env: sys::napi_env,
    info: sys::napi_callback_info,
    function: fn(&mut Call) -> Answer,
) -> sys::napi_value {
    let mut values = [null_mut(); ARGUMENTS_MAX];
    let mut count = ARGUMENTS_MAX;
    // SAFETY: there is room for as many arguments as `count` says; absent ones become `undefined`.
    unsafe {
        sys::napi_get_cb_info(env, info, &mut count, values.as_mut_ptr(), null_mut(), null_mut());
    }
    let mut call = Call { env, values, count: count.min(ARGUMENTS_MAX) };
    match contain(Site::Call, || function(&mut call)) {
        Some(Ok(value)) => value,
        Some(Err(refusal)) => throw(env, &refusal),
        None => throw(env, PANICKED),
    }
}

fn throw(env: sys::napi_env, message: &str) -> sys::napi_value {
    // SAFETY: the error was made in this environment.
    unsafe { sys::napi_throw(env, type_error(env, message)) };
    null_mut()
}

fn type_error(env: sys::napi_env, message: &str) -> sys::napi_value {
    let mut text = null_mut();
    let mut error = null_mut();
    // SAFETY: the message is passed with its length.
    unsafe {
        sys::napi_create_string_utf8(env, message.as_ptr().cast(), message.len(), &mut text);
        sys::napi_create_type_error(env, null_mut(), text, &mut error);
    }
    error
}

/// One call from JavaScript.
pub struct Call {
    pub env: sys::napi_env,
    values: [sys::napi_value; ARGUMENTS_MAX],
    count: usize,
}

impl Call {
    pub fn value(&self, at: usize) -> sys::napi_value {
        self.values[at]
    }

    pub fn number(&self, at: usize) -> Result<u32, Refusal> {
        let number = self.large_number(at).ok().and_then(|number| u32::try_from(number).ok());
        number.ok_or_else(|| "a whole number below 2^32 is expected".into())
    }

    pub fn large_number(&self, at: usize) -> Result<u64, Refusal> {
        const SAFE_INTEGER_MAX: f64 = 9_007_199_254_740_991.0;
        let mut number = 0.0;
        // SAFETY: refuses whatever is no number.
        let status = unsafe { sys::napi_get_value_double(self.env, self.values[at], &mut number) };
        if status != sys::Status::napi_ok
            || number.fract() != 0.0
            || !(0.0..=SAFE_INTEGER_MAX).contains(&number)
        {
            return Err("a whole number below 2^53 is expected".into());
        }
        Ok(number as u64)
    }

    pub fn text(&self, at: usize) -> Result<String, Refusal> {
        let mut bytes = [0u8; 256];
        let mut length = 0;
        // SAFETY: there is room for as many bytes as said.
        let status = unsafe {
            let start = bytes.as_mut_ptr().cast();
            sys::napi_get_value_string_utf8(self.env, self.values[at], start, bytes.len(), &mut length)
        };
        if status != sys::Status::napi_ok {
            return Err("a text is expected".into());
        }
        Ok(String::from_utf8_lossy(&bytes[..length]).into_owned())
    }

    /// The bytes of a Buffer. Only one is lent at a time, so that no two overlap.
    pub fn memory(&mut self, at: usize) -> Result<&mut [u8], Refusal> {
        let (start, length) = self.place(at)?;
        if length == 0 {
            return Ok(&mut []);
        }
        // SAFETY: JavaScript waits for this call, the value keeps the memory alive, and `self` is lent with it.
        Ok(unsafe { std::slice::from_raw_parts_mut(start, length) })
    }

    /// A copy of a Buffer that has exactly as many bytes.
    pub fn copy<const BYTES: usize>(&mut self, at: usize) -> Result<[u8; BYTES], Refusal> {
        (&*self.memory(at)?).try_into().map_err(|_| "a buffer has another length than expected".into())
    }

    pub fn place(&self, at: usize) -> Result<(*mut u8, usize), Refusal> {
        self.view(self.values[at]).map(|view| (view.start, view.length))
    }

    /// A Buffer, or an array of at most `VIEWS_MAX` of them, for `on_thread_pool`.
    pub fn views(&self, at: usize) -> Result<Vec<View>, Refusal> {
        let (mut is_array, mut count) = (false, 0);
        // SAFETY: the length is asked for only where the value is an array.
        unsafe {
            sys::napi_is_array(self.env, self.values[at], &mut is_array);
            if !is_array {
                return Ok(vec![self.view(self.values[at])?]);
            }
            sys::napi_get_array_length(self.env, self.values[at], &mut count);
        }
        if count > VIEWS_MAX {
            return Err(format!("at most {VIEWS_MAX} buffers are expected"));
        }
        let element = |index| {
            let mut value = null_mut();
            // SAFETY: the element lives in the scope of this call.
            match unsafe { sys::napi_get_element(self.env, self.values[at], index, &mut value) } {
                sys::Status::napi_ok => self.view(value),
                _ => Err("a buffer is expected".into()),
            }
        };
        (0..count).map(element).collect()
    }

    fn view(&self, value: sys::napi_value) -> Result<View, Refusal> {
        let mut is_buffer = false;
        let mut start = null_mut::<c_void>();
        let mut length = 0;
        // SAFETY: the information is asked for only where the value is a Buffer or another view.
        unsafe {
            sys::napi_is_buffer(self.env, value, &mut is_buffer);
            if !is_buffer
                || sys::napi_get_buffer_info(self.env, value, &mut start, &mut length) != sys::Status::napi_ok
            {
                return Err("a buffer is expected".into());
            }
        }
        Ok(View { value, start: start.cast(), length })
    }

    /// The bytes of a Buffer, for another thread to read. JavaScript leaves them alone until it is told, as the entry point says.
    pub fn lend(&self, at: usize) -> Result<Lent, Refusal> {
        self.keep(&self.view(self.values[at])?)
    }

    /// Like `lend`, for a Buffer or an array of them.
    pub fn lend_all(&self, at: usize) -> Result<Vec<Lent>, Refusal> {
        self.views(at)?.iter().map(|view| self.keep(view)).collect()
    }

    /// The bytes of a Buffer or an array of them, to be read during the call.
    pub fn memories(&self, at: usize) -> Result<Vec<&[u8]>, Refusal> {
        let bytes = |view: &View| match view.length {
            0 => &[][..],
            // SAFETY: JavaScript waits for this call, whose scope keeps the memory alive. Writing takes `&mut self`.
            length => unsafe { std::slice::from_raw_parts(view.start, length) },
        };
        Ok(self.views(at)?.iter().map(bytes).collect())
    }

    fn keep(&self, &View { value, start, length }: &View) -> Result<Lent, Refusal> {
        let mut buffer = null_mut();
        // SAFETY: the value is a Buffer of this call, as `view` has found.
        match unsafe { sys::napi_create_reference(self.env, value, 1, &mut buffer) } {
            sys::Status::napi_ok => Ok(Lent { start, length, buffer }),
            _ => Err("the bytes cannot be kept".into()),
        }
    }

    /// How many arguments there are.
    pub fn count(&self) -> usize {
        self.count
    }

    pub fn answer(&self, number: f64) -> Answer {
        let mut value = null_mut();
        // SAFETY: plain creation of a value.
        unsafe { sys::napi_create_double(self.env, number, &mut value) };
        Ok(value)
    }

    /// Hands something of ours to JavaScript, to be dropped with its handle.
    pub fn wrap(&self, content: impl Any) -> Answer {
        unsafe extern "C" fn drop_content(_: sys::napi_env, content: *mut c_void, _: *mut c_void) {
            // SAFETY: made by `Box::into_raw` below, and finalized once.
            let content = unsafe { Box::from_raw(content.cast::<Handle>()) };
            contain(Site::Callback, || drop(content));
        }
        let content = Box::into_raw(Box::<Handle>::new(Box::new(content)));
        let mut value = null_mut();
        // SAFETY: the finalizer takes the box back.
        let status = unsafe {
            sys::napi_create_external(self.env, content.cast(), Some(drop_content), null_mut(), &mut value)
        };
        if status != sys::Status::napi_ok {
            // SAFETY: nobody else has it.
            drop(unsafe { Box::from_raw(content) });
            return Err("no handle could be made".into());
        }
        // SAFETY: the value was just made; the tag is copied.
        match unsafe { napi_type_tag_object(self.env, value, &HANDLE_TAG) } {
            sys::Status::napi_ok => Ok(value),
            _ => Err("no handle could be made".into()),
        }
    }

    /// Lent for the whole call, like the value that it comes from, and so beside memory.
    /// Refuses a handle that does not hold a `T`; `name` describes `T` in that message.
    pub fn handle<'a, T: Any>(&self, at: usize, name: &str) -> Result<&'a T, Refusal> {
        let mut kind = 0;
        let mut content = null_mut();
        let mut is_ours = false;
        // SAFETY: every external value with our tag is a `Handle`; its value is an argument and so alive.
        unsafe {
            sys::napi_typeof(self.env, self.values[at], &mut kind);
            if kind != sys::ValueType::napi_external
                || napi_check_object_type_tag(self.env, self.values[at], &HANDLE_TAG, &mut is_ours)
                    != sys::Status::napi_ok
                || !is_ours
                || sys::napi_get_value_external(self.env, self.values[at], &mut content)
                    != sys::Status::napi_ok
            {
                return Err("a handle is expected".into());
            }
            let content: &dyn Any = &**content.cast::<Handle>();
            content.downcast_ref().ok_or_else(|| format!("the handle of {name} is expected"))
        }
    }

    /// Runs `work` on Node's thread pool; answers with a promise of its number. `work` reads the bytes of `inputs` and
    /// writes those of `outputs`, which must overlap nothing. All of them stay alive until the promise settles; until
    /// then JavaScript changes no input and touches no output.
    pub fn on_thread_pool(
        &self,
        inputs: &[View],
        outputs: &[View],
        work: impl FnOnce(&[&[u8]], &mut [&mut [u8]]) -> f64 + Send + 'static,
    ) -> Answer {
        for (at, output) in outputs.iter().enumerate() {
            if inputs.iter().chain(&outputs[..at]).any(|other| other.overlaps(output)) {
                return Err("a buffer that is written overlaps another one".into());
            }
        }
        let (mut promise, mut name) = (null_mut(), null_mut());
        let mut job = Box::new(Job {
            work: Some(Box::new(work)),
            lent: Vec::with_capacity(inputs.len() + outputs.len()),
            inputs: inputs.len(),
            result: None,
            deferred: null_mut(),
            handle: null_mut(),
        });
        for view in inputs.iter().chain(outputs) {
            let lent = self.keep(view).inspect_err(|_| job.release(self.env))?;
            job.lent.push(lent);
        }
        // SAFETY: `finish` takes the box back.
        unsafe {
            let text = "predastore-core";
            sys::napi_create_string_utf8(self.env, text.as_ptr().cast(), text.len(), &mut name);
            sys::napi_create_promise(self.env, &mut job.deferred, &mut promise);
            let job = Box::into_raw(job);
            sys::napi_create_async_work(
                self.env,
                null_mut(),
                name,
                Some(Job::execute),
                Some(Job::finish),
                job.cast(),
                &mut (*job).handle,
            );
            sys::napi_queue_async_work(self.env, (*job).handle);
        }
        Ok(promise)
    }
}

/// A Buffer among the arguments. It is valid during the call only, and so cannot go to another thread.
pub struct View {
    value: sys::napi_value,
    start: *mut u8,
    pub length: usize,
}

impl View {
    fn overlaps(&self, other: &View) -> bool {
        let (start, other_start) = (self.start as usize, other.start as usize);
        start.max(other_start) < (start + self.length).min(other_start + other.length)
    }
}

/// Memory of JavaScript that stays alive until `release`.
pub struct Lent {
    start: *mut u8,
    length: usize,
    buffer: sys::napi_ref,
}
// SAFETY: the memory is alive and nobody writes to it until `release`, on the thread of JavaScript.
unsafe impl Send for Lent {}

impl Lent {
    pub fn bytes(&self) -> &[u8] {
        if self.length == 0 {
            return &[];
        }
        // SAFETY: as above; Node.js named start and length.
        unsafe { std::slice::from_raw_parts(self.start, self.length) }
    }

    /// # Safety
    /// JavaScript does not even read the memory until `release`, and has lent no part of it a second time.
    pub unsafe fn bytes_mut(&mut self) -> &mut [u8] {
        if self.length == 0 {
            return &mut [];
        }
        // SAFETY: as the caller says; Node.js named start and length.
        unsafe { std::slice::from_raw_parts_mut(self.start, self.length) }
    }

    /// The reference that keeps the memory alive, for `Teller::release`.
    pub fn into_reference(self) -> sys::napi_ref {
        self.buffer
    }
}

/// What JavaScript may hold of ours. The second box makes the pointer thin enough for an external value.
type Handle = Box<dyn Any>;

type Work = Box<dyn FnOnce(&[&[u8]], &mut [&mut [u8]]) -> f64 + Send>;

struct Job {
    work: Option<Work>,
    /// The inputs, then the outputs.
    lent: Vec<Lent>,
    inputs: usize,
    /// `None` after a panic.
    result: Option<f64>,
    deferred: sys::napi_deferred,
    handle: sys::napi_async_work,
}

impl Job {
    unsafe extern "C" fn execute(_: sys::napi_env, job: *mut c_void) {
        // SAFETY: until `finish` this thread alone has the job.
        let job = unsafe { &mut *job.cast::<Job>() };
        let (inputs, outputs) = job.lent.split_at(job.inputs);
        let inputs: Vec<&[u8]> = inputs.iter().map(Lent::bytes).collect();
        let writable = |lent: &Lent| match lent.length {
            0 => &mut [][..],
            // SAFETY: the memory is alive, overlaps no other of the job, and JavaScript leaves it alone.
            length => unsafe { std::slice::from_raw_parts_mut(lent.start, length) },
        };
        let mut outputs: Vec<&mut [u8]> = outputs.iter().map(writable).collect();
        if let Some(work) = job.work.take() {
            job.result = contain(Site::ThreadPool, || work(&inputs, &mut outputs));
        }
    }

    fn release(&mut self, env: sys::napi_env) {
        for lent in self.lent.drain(..) {
            // SAFETY: made by `napi_create_reference` in `env`, on whose thread we are, and released once.
            unsafe { sys::napi_delete_reference(env, lent.into_reference()) };
        }
    }

    unsafe extern "C" fn finish(env: sys::napi_env, _: sys::napi_status, job: *mut c_void) {
        let mut number = null_mut();
        // SAFETY: made by `Box::into_raw` in `on_thread_pool`; called once, on the thread of `env`.
        unsafe {
            let mut job = Box::from_raw(job.cast::<Job>());
            job.release(env);
            if let Some(result) = job.result {
                sys::napi_create_double(env, result, &mut number);
                sys::napi_resolve_deferred(env, job.deferred, number);
            } else {
                sys::napi_reject_deferred(env, job.deferred, type_error(env, PANICKED));
            }
            sys::napi_delete_async_work(env, job.handle);
        }
    }
}
