//! The part of XDR (RFC 4506) that libvirt's protocol uses: integers, booleans, strings, opaque
//! bytes, optional values.
//!
//! Independent of libvirt's messages and procedures.

/// Malformed XDR.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum XdrError {
    /// The input ends in the middle of a value.
    #[error("a message from libvirt ends in the middle of a value")]
    Truncated,
    /// A string is not UTF-8.
    #[error("a message from libvirt has a string that is not UTF-8")]
    NotUtf8,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct XdrEncoder(Vec<u8>);

impl XdrEncoder {
    pub(super) fn new() -> Self {
        Self::default()
    }

    pub(super) fn u32(mut self, value: u32) -> Self {
        self.0.extend(value.to_be_bytes());
        self
    }

    pub(super) fn i32(self, value: i32) -> Self {
        self.u32(value.cast_unsigned())
    }

    pub(super) fn u64(mut self, value: u64) -> Self {
        self.0.extend(value.to_be_bytes());
        self
    }

    /// Encodes fixed-length opaque data, padded to a multiple of four bytes.
    pub(super) fn fixed(mut self, bytes: &[u8]) -> Self {
        self.0.extend(bytes);
        self.0.resize(self.0.len().next_multiple_of(4), 0);
        self
    }

    /// Encodes a string: its length in bytes, then the bytes.
    ///
    /// # Panics
    /// If the text has 4 GiB or more.
    pub(super) fn text(self, text: &str) -> Self {
        let length = u32::try_from(text.len()).expect("our texts are short");
        self.u32(length).fixed(text.as_bytes())
    }

    /// Encodes an optional string that is present.
    pub(super) fn some_text(self, text: &str) -> Self {
        self.u32(1).text(text)
    }

    pub(super) fn into_bytes(self) -> Vec<u8> {
        self.0
    }
}

#[derive(Debug, Clone, Copy)]
pub(super) struct XdrDecoder<'a>(&'a [u8]);

impl<'a> XdrDecoder<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> Self {
        Self(bytes)
    }

    fn take(&mut self, count: usize) -> Result<&'a [u8], XdrError> {
        let (taken, rest) = self.0.split_at_checked(count).ok_or(XdrError::Truncated)?;
        self.0 = rest;
        Ok(taken)
    }

    pub(super) fn u32(&mut self) -> Result<u32, XdrError> {
        let word = self.take(4)?;
        Ok(u32::from_be_bytes(word.try_into().expect("four bytes")))
    }

    pub(super) fn i32(&mut self) -> Result<i32, XdrError> {
        self.u32().map(u32::cast_signed)
    }

    #[cfg(test)]
    pub(super) fn u64(&mut self) -> Result<u64, XdrError> {
        let high = u64::from(self.u32()?);
        Ok(high << 32 | u64::from(self.u32()?))
    }

    pub(super) fn fixed<const N: usize>(&mut self) -> Result<[u8; N], XdrError> {
        let bytes = self.take(N)?;
        self.take(N.next_multiple_of(4) - N)?;
        Ok(bytes.try_into().expect("as many as were taken"))
    }

    pub(super) fn text(&mut self) -> Result<String, XdrError> {
        let length = self.u32()? as usize;
        let bytes = self.take(length)?;
        self.take(length.next_multiple_of(4) - length)?;
        String::from_utf8(bytes.to_vec()).map_err(|_| XdrError::NotUtf8)
    }

    pub(super) fn option<T>(
        &mut self,
        decode: impl FnOnce(&mut Self) -> Result<T, XdrError>,
    ) -> Result<Option<T>, XdrError> {
        match self.u32()? {
            0 => Ok(None),
            _ => decode(self).map(Some),
        }
    }

    /// Decodes a variable-length array: the length, then the values.
    pub(super) fn list<T>(
        &mut self,
        mut decode: impl FnMut(&mut Self) -> Result<T, XdrError>,
    ) -> Result<Vec<T>, XdrError> {
        let length = self.u32()?;
        // The length may be wrong, so no memory is allocated for it in advance.
        (0..length).map(|_| decode(self)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_encoded_as_big_endian_words() {
        let bytes = XdrEncoder::new()
            .u32(7)
            .i32(-2)
            .u64(1 << 32)
            .text("hello")
            .some_text("")
            .fixed(&[9; 16])
            .into_bytes();
        let words: Vec<_> = bytes.chunks(4).collect();
        assert_eq!(words[0], [0, 0, 0, 7]);
        assert_eq!(words[1], [255, 255, 255, 254]);
        assert_eq!(words[2..4].concat(), [0, 0, 0, 1, 0, 0, 0, 0]);
        assert_eq!(words[4..7].concat(), *b"\0\0\0\x05hello\0\0\0");
        assert_eq!(words[7..9].concat(), [0, 0, 0, 1, 0, 0, 0, 0]);
        let mut decoder = XdrDecoder::new(&bytes);
        assert_eq!(decoder.u32(), Ok(7));
        assert_eq!(decoder.i32(), Ok(-2));
        assert_eq!(decoder.u64(), Ok(1 << 32));
        assert_eq!(decoder.text().as_deref(), Ok("hello"));
        assert_eq!(decoder.option(XdrDecoder::text), Ok(Some(String::new())));
        assert_eq!(decoder.fixed(), Ok([9; 16]));
        assert_eq!(decoder.u32(), Err(XdrError::Truncated));
    }

    #[test]
    fn decoding_refuses_lengths_beyond_the_input() {
        let long = XdrEncoder::new().u32(u32::MAX).into_bytes();
        assert_eq!(XdrDecoder::new(&long).text(), Err(XdrError::Truncated));
        assert_eq!(
            XdrDecoder::new(&long).list(XdrDecoder::u32),
            Err(XdrError::Truncated)
        );
        let odd = XdrEncoder::new().u32(2).fixed(&[0xc3, 0x28]).into_bytes();
        assert_eq!(XdrDecoder::new(&odd).text(), Err(XdrError::NotUtf8));
    }
}
