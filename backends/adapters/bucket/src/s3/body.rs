//! The body of a request, which reports its progress so that only a stalled upload times out.

use futures_util::stream::try_unfold;
use reqwest::Body;
use std::io::{self, Cursor};
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::sync::Notify;

/// Progress is reported in steps of this size.
pub(super) const CHUNK_BYTES: usize = 64 << 10;

pub(super) struct UploadBody {
    pub(super) content: Body,
    pub(super) length: u64,
    /// Notified whenever the connection accepts another chunk.
    pub(super) progress: Arc<Notify>,
}

impl UploadBody {
    pub(super) fn of_bytes(bytes: &[u8]) -> Self {
        let length = bytes.len() as u64;
        if bytes.len() > CHUNK_BYTES {
            return Self::of_reader(Cursor::new(bytes.to_vec()), length);
        }
        Self {
            content: bytes.to_vec().into(),
            length,
            progress: Arc::default(),
        }
    }

    pub(super) fn of_reader(reader: impl AsyncRead + Send + Unpin + 'static, length: u64) -> Self {
        let progress = Arc::new(Notify::new());
        let start = (reader, Arc::clone(&progress));
        let chunks = try_unfold(start, |(mut reader, progress)| async move {
            progress.notify_one();
            let mut chunk = Vec::with_capacity(CHUNK_BYTES);
            let read = reader.read_buf(&mut chunk).await?;
            io::Result::Ok((read > 0).then_some((chunk, (reader, progress))))
        });
        Self {
            content: Body::wrap_stream(chunks),
            length,
            progress,
        }
    }
}
