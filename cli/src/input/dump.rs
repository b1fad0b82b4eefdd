//! Reads Kubernetes objects from files, directories and archives, which may be far larger than a manifest.

mod bundle;
#[cfg(test)]
mod tests;

use super::file::{STDIN_NAME, put_back};
use bundle::Bundle;
use flate2::read::MultiGzDecoder;
use quorate_kubernetes::{InputFile, Objects, ReadError, are_objects, is_own_file};
use quorate_manifest::yaml::MAX_BYTES;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

/// Why a dump could not be read.
#[derive(Debug, thiserror::Error)]
#[error("{name}: {cause}")]
pub(crate) struct DumpError {
    name: String,
    cause: Cause,
}

#[derive(Debug, thiserror::Error)]
enum Cause {
    #[error(transparent)]
    Objects(#[from] ReadError),
    #[error("it cannot be read: {0}")]
    Io(#[from] io::Error),
    #[error("Quorate reads only tar and gzip archives; extract this one, and pass the directory")]
    OtherArchive,
    #[error("a manifest or a scenario cannot be combined with a dump; pass it on its own")]
    OwnFile,
    #[error("its files are not the final objects; pass the output of `{0}` instead")]
    NotRendered(&'static str),
}

impl DumpError {
    /// Whether this is a usage error: a dump was combined with a manifest or scenario.
    pub(crate) fn is_usage(&self) -> bool {
        matches!(self.cause, Cause::OwnFile)
    }
}

/// Returns a dump's name and objects, or `None` if no file is a dump. In that case even pipes can be read again.
pub(crate) fn dump(
    files: &[PathBuf],
    collector: Objects,
) -> Option<(String, Result<Objects, DumpError>)> {
    let sources: Vec<_> = files.iter().map(|file| Source::open(file)).collect();
    if !sources.iter().flatten().any(Source::is_dump) {
        for (file, source) in files.iter().zip(sources) {
            if let Ok(Source::Pipe(stream)) = source {
                put_back(file, stream.head);
            }
        }
        return None;
    }
    let name = match files.len() - 1 {
        0 => name_of(&files[0]),
        more => format!("{} and {more} more", name_of(&files[0])),
    };
    Some((name, read_all(files.iter().zip(sources), None, collector)))
}

/// Reads the objects of an overlay. Objects without a namespace get `namespace`.
pub(crate) fn overlay(
    files: &[PathBuf],
    namespace: Option<&str>,
    dump: &Objects,
) -> Result<Objects, DumpError> {
    let sources = files.iter().map(|file| (file, Source::open(file)));
    read_all(sources, namespace, dump.continuation())
}

fn name_of(file: &Path) -> String {
    if file.as_os_str() == "-" {
        STDIN_NAME.to_owned()
    } else {
        file.display().to_string()
    }
}

fn read_all<'a>(
    sources: impl Iterator<Item = (&'a PathBuf, io::Result<Source>)>,
    namespace: Option<&str>,
    mut objects: Objects,
) -> Result<Objects, DumpError> {
    for (path, source) in sources {
        let name = name_of(path);
        let file = InputFile {
            name: &name,
            namespace,
            kind: bundle::kind_of(path),
        };
        let read = || match source? {
            Source::Directory => Bundle::new(&mut objects, file).read_directory(path),
            Source::File { .. } => Stream::new(File::open(path)?)?.read_into(&mut objects, file),
            Source::Pipe(stream) => stream.read_into(&mut objects, file),
        };
        if let Err(cause) = read() {
            return Err(DumpError { name, cause });
        }
    }
    Ok(objects)
}

enum Source {
    Directory,
    /// The file stays closed until it is read, because a shell pattern can match thousands of files.
    File {
        is_dump: bool,
    },
    Pipe(Stream<'static>),
}

impl Source {
    fn open(path: &Path) -> io::Result<Self> {
        if path.as_os_str() == "-" {
            return Stream::new(io::stdin()).map(Self::Pipe);
        }
        if path.is_dir() {
            return Ok(Self::Directory);
        }
        let stream = Stream::new(File::open(path)?)?;
        Ok(if path.is_file() {
            Self::File {
                is_dump: stream.is_dump(),
            }
        } else {
            Self::Pipe(stream)
        })
    }

    fn is_dump(&self) -> bool {
        match self {
            Self::Directory => true,
            Self::File { is_dump } => *is_dump,
            Self::Pipe(stream) => stream.is_dump(),
        }
    }
}

/// An input whose first bytes were read to detect its format.
struct Stream<'a> {
    head: Vec<u8>,
    rest: Box<dyn Read + 'a>,
}

#[derive(PartialEq)]
enum Format {
    Text,
    Gzip,
    Tar,
    OtherArchive,
}

impl<'a> Stream<'a> {
    fn new(mut rest: impl Read + 'a) -> io::Result<Self> {
        let mut head = Vec::new();
        let mut limited = rest.by_ref().take(MAX_BYTES as u64 + 1);
        limited.read_to_end(&mut head)?;
        let rest = Box::new(rest);
        Ok(Self { head, rest })
    }

    fn format(&self) -> Format {
        // ZIP, xz, bzip2 and Zstandard.
        let other_magics: [&[u8]; 4] = [b"PK\x03\x04", b"\xFD7zXZ", b"BZh9", b"\x28\xB5\x2F\xFD"];
        match &self.head[..] {
            [0x1F, 0x8B, ..] => Format::Gzip,
            bytes if matches!(bytes.get(256..262), Some(b"\0ustar")) => Format::Tar,
            bytes if other_magics.iter().any(|it| bytes.starts_with(it)) => Format::OtherArchive,
            _ => Format::Text,
        }
    }

    fn is_dump(&self) -> bool {
        self.format() != Format::Text || are_objects(&self.head)
    }

    fn into_reader(self) -> impl Read + 'a {
        io::Cursor::new(self.head).chain(self.rest)
    }

    fn decompressed(self) -> io::Result<Self> {
        match self.format() {
            Format::Gzip => Self::new(MultiGzDecoder::new(self.into_reader())),
            _ => Ok(self),
        }
    }

    fn read_into(self, objects: &mut Objects, file: InputFile<'_>) -> Result<(), Cause> {
        let stream = self.decompressed()?;
        match stream.format() {
            Format::Tar => Bundle::new(objects, file).read_archive(stream.into_reader()),
            Format::Gzip | Format::OtherArchive => Err(Cause::OtherArchive),
            Format::Text if is_own_file(&stream.head) => Err(Cause::OwnFile),
            Format::Text => Ok(objects.read_file(&file, &mut stream.into_reader())?),
        }
    }
}
