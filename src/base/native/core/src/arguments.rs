//! What the entry points need besides the conversions of napi-rs: exact numbers, and refusals.

use napi::bindgen_prelude::FromNapiValue;
use napi::{sys, Error, JsError, Status};

/// Why a call is refused. JavaScript gets an error with the code `InvalidArg`; that of a panic is `GenericFailure`.
pub struct Refusal(String);

pub type Result<T, E = Refusal> = std::result::Result<T, E>;

impl<T: ToString> From<T> for Refusal {
    fn from(cause: T) -> Refusal {
        Refusal(cause.to_string())
    }
}

impl From<Refusal> for JsError {
    fn from(Refusal(message): Refusal) -> JsError {
        Error::new(Status::InvalidArg, message).into()
    }
}

/// A whole number that is not negative and fits `T`. A plain integer argument would be rounded or wrap around.
pub struct Whole<T = u32>(pub T);

impl<T: TryFrom<u64>> FromNapiValue for Whole<T> {
    unsafe fn from_napi_value(env: sys::napi_env, value: sys::napi_value) -> napi::Result<Self> {
        // SAFETY: the caller's promise is passed on.
        let number = unsafe { f64::from_napi_value(env, value) }?;
        let whole = number as u64;
        match T::try_from(whole) {
            Ok(fitting) if whole as f64 == number && whole < 1 << 53 => Ok(Whole(fitting)),
            _ => Err(Error::new(Status::InvalidArg, format!("{number} is not a whole number in range"))),
        }
    }
}
