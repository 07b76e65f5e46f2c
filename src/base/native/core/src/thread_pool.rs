//! Jobs on Node's thread pool that read and write the buffers of JavaScript.

use napi::bindgen_prelude::{AsyncTask, Buffer};
use napi::{Env, Error, Task};

use crate::arguments::Result;
use crate::panics::{contain, Site};

/// It is dropped on the thread of JavaScript, where releasing a buffer wakes no other thread.
pub struct Job {
    work: Option<Work>,
    inputs: Vec<Buffer>,
    outputs: Vec<Buffer>,
}

type Work = Box<dyn FnOnce(&[Buffer], &mut [Buffer]) -> f64 + Send>;

/// JavaScript gets a promise of the job's number.
pub type Pending = AsyncTask<Job>;

/// `work` reads `inputs` and writes `outputs`, which must overlap nothing. All of them stay alive until the promise
/// settles; until then JavaScript changes no input and touches no output.
pub fn on_thread_pool(
    inputs: Vec<Buffer>,
    outputs: Vec<Buffer>,
    work: impl FnOnce(&[Buffer], &mut [Buffer]) -> f64 + Send + 'static,
) -> Result<Pending> {
    for (at, output) in outputs.iter().enumerate() {
        if inputs.iter().chain(&outputs[..at]).any(|other| overlap(other, output)) {
            return Err("a buffer that is written overlaps another one".into());
        }
    }
    Ok(AsyncTask::new(Job { work: Some(Box::new(work)), inputs, outputs }))
}

fn overlap(one: &[u8], other: &[u8]) -> bool {
    let (one, other) = (one.as_ptr_range(), other.as_ptr_range());
    one.start.max(other.start) < one.end.min(other.end)
}

impl Task for Job {
    type Output = f64;
    type JsValue = f64;

    fn compute(&mut self) -> napi::Result<f64> {
        contain(Site::ThreadPool, || {
            self.work.take().expect("a job runs once")(&self.inputs, &mut self.outputs)
        })
        .ok_or_else(|| Error::from_reason("the native core failed"))
    }

    fn resolve(&mut self, _: Env, number: f64) -> napi::Result<f64> {
        Ok(number)
    }
}
