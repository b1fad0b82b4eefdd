use super::Architecture::{Aarch64, X86_64};
use super::*;

/// An ELF header with this `e_machine`, and a text that identifies the program.
fn elf(machine: u8, text: &str) -> Vec<u8> {
    [b"\x7fELF", &[0; 14][..], &[machine, 0], text.as_bytes()].concat()
}

async fn text_of(program: Result<&NodeProgram, MissingProgram>) -> String {
    let read = |content: &mut dyn Read| {
        content.read_exact(&mut [0; 20])?;
        io::read_to_string(content)
    };
    program.unwrap().read(read).await.unwrap()
}

#[tokio::test]
async fn each_architecture_gets_its_own_agent_and_standbys_get_the_whole_program() {
    let dir = tempfile::tempdir().unwrap();
    let file = |name: &str, machine| {
        let path = dir.path().join(name);
        fs::write(&path, elf(machine, name)).unwrap();
        path
    };
    let (own, embedded) = (file("own", 62), [&*elf(62, "embedded").leak()]);
    let with = |given| NodePrograms::from_sources(given, &embedded, Some(&own));
    let plain = with(None);
    assert_eq!(text_of(plain.agent(X86_64)).await, "embedded");
    assert_eq!(text_of(plain.standby(X86_64)).await, "own");
    assert!(matches!(
        plain.agent(Aarch64),
        Err(MissingProgram::Agent(_))
    ));

    file("quorate-agent-aarch64", 183);
    let whole = file("quorate", 62);
    let mixed = with(Some(dir.path()));
    assert_eq!(text_of(mixed.agent(X86_64)).await, "embedded");
    assert_eq!(text_of(mixed.agent(Aarch64)).await, "quorate-agent-aarch64");
    assert_eq!(text_of(mixed.standby(X86_64)).await, "quorate");
    assert!(matches!(
        mixed.standby(Aarch64),
        Err(MissingProgram::Standby(_))
    ));

    // A single file is used for both roles, and does not change when an upgrade replaces it.
    let named = with(Some(&whole));
    fs::rename(file("newer", 62), &whole).unwrap();
    assert_eq!(text_of(named.agent(X86_64)).await, "quorate");
}

#[test]
fn an_unusable_agent_is_not_replaced_by_the_embedded_one() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("mac"), [0xcf, 0xfa, 0xed, 0xfe]).unwrap();
    for (name, cause) in [
        ("mac", "for macOS"),
        ("missing", "No such file"),
        ("", "no Linux program"),
    ] {
        let programs =
            NodePrograms::from_sources(Some(&dir.path().join(name)), &[elf(62, "").leak()], None);
        let error = programs.agent(X86_64).err().unwrap().to_string();
        assert!(error.contains(cause), "{error}");
    }
}
