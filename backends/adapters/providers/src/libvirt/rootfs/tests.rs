use super::*;
use std::os::unix::fs::symlink;

fn image(dir: &Path) -> PathBuf {
    let image = dir.join("image");
    for name in ["etc/ssh", "usr/bin", "sbin", "home/me"] {
        fs::create_dir_all(image.join(name)).unwrap();
    }
    fs::write(image.join("usr/bin/tool"), "tool").unwrap();
    fs::write(image.join("sbin/init"), "init").unwrap();
    let passwd = "root:x:0:0::/root:/bin/sh\nme:x:1000:1000::/home/me:/bin/sh\n";
    fs::write(image.join("etc/passwd"), passwd).unwrap();
    fs::write(image.join("etc/ssh/ssh_host_rsa_key"), "old").unwrap();
    symlink("/run/resolv.conf", image.join("etc/resolv.conf")).unwrap();
    symlink("usr/bin", image.join("bin")).unwrap();
    image
}

fn rootfs_files(user: &str) -> RootfsFiles {
    RootfsFiles {
        hostname: "shop-w-1".to_owned(),
        user: user.to_owned(),
        keys: vec!["ssh-ed25519 A a".to_owned(), "ssh-ed25519 B b".to_owned()],
        host_key: HostKey::generate(),
        nameserver: "10.0.0.1".parse().unwrap(),
    }
}

#[tokio::test]
#[ignore = "needs root"]
async fn make_links_usr_and_copies_the_rest() {
    let dir = tempfile::tempdir().unwrap();
    let image = image(dir.path());
    let root = dir.path().join("roots/shop-1/shop_w_1");
    if fs::metadata("/proc/self").unwrap().uid() != 0 {
        return quorate_testing::skip("only root can change the owner of a file");
    }
    let user = "me";
    let files = rootfs_files(user);
    create(&root, &image, &files).await.unwrap();
    let meta = |path: &str| fs::symlink_metadata(root.join(path)).unwrap();
    let inode = |base: &Path, path: &str| fs::metadata(base.join(path)).unwrap().ino();
    assert_eq!(inode(&root, "usr/bin/tool"), inode(&image, "usr/bin/tool"));
    assert_ne!(inode(&root, "sbin/init"), inode(&image, "sbin/init"));
    assert!(meta("bin").is_symlink());
    let read = |path: &str| fs::read_to_string(root.join(path)).unwrap();
    assert_eq!(read("etc/hostname"), "shop-w-1\n");
    assert_eq!(read("etc/resolv.conf"), "nameserver 10.0.0.1\n");
    let key = &files.host_key;
    assert_eq!(read("etc/ssh/ssh_host_ed25519_key"), key.private.reveal());
    assert_eq!(meta("etc/ssh/ssh_host_ed25519_key").mode() & 0o777, 0o600);
    let public = format!("{}\n", key.public);
    assert_eq!(read("etc/ssh/ssh_host_ed25519_key.pub"), public);
    assert!(!root.join("etc/ssh/ssh_host_rsa_key").exists());
    let keys = meta("home/me/.ssh/authorized_keys");
    assert_eq!(
        (keys.uid(), keys.gid(), keys.mode() & 0o777),
        (1000, 1000, 0o600)
    );
    assert_eq!(
        read("home/me/.ssh/authorized_keys"),
        "ssh-ed25519 A a\nssh-ed25519 B b\n"
    );
    // The image did not change.
    assert!(image.join("etc/resolv.conf").is_symlink());
    assert_eq!(
        fs::read_to_string(image.join("etc/ssh/ssh_host_rsa_key")).unwrap(),
        "old"
    );
    create(&root, &image, &rootfs_files(user)).await.unwrap();
    assert_eq!(list_machines(root.parent().unwrap()).unwrap().len(), 1);
    remove(&root).await.unwrap();
    assert!(
        !root.parent().unwrap().exists(),
        "the empty folder is deleted, too"
    );
    remove(&root).await.unwrap();
}

#[tokio::test]
async fn make_writes_nothing_through_links_of_an_image() {
    let dir = tempfile::tempdir().unwrap();
    let image = image(dir.path());
    let outside = dir.path().join("outside");
    fs::create_dir(&outside).unwrap();
    fs::remove_dir_all(image.join("etc/ssh")).unwrap();
    symlink(&outside, image.join("etc/ssh")).unwrap();
    let root = dir.path().join("roots/shop-1/shop_w_1");
    let error = create(&root, &image, &rootfs_files("root"))
        .await
        .unwrap_err();
    assert!(error.detail.contains("is a link"), "{}", error.detail);
    assert_eq!(fs::read_dir(&outside).unwrap().count(), 0);
    assert!(!root.exists(), "an incomplete clone has a temporary name");
    let left = list_machines(root.parent().unwrap()).unwrap();
    assert_eq!(left[0].0.as_str(), "shop/w/1", "leftovers are listed");
    remove(&root).await.unwrap();
    assert!(!root.parent().unwrap().exists());
}

#[tokio::test]
#[ignore = "needs root"]
async fn make_creates_a_user_that_the_image_lacks() {
    let dir = tempfile::tempdir().unwrap();
    let image = image(dir.path());
    if fs::metadata("/proc/self").unwrap().uid() != 0 {
        return quorate_testing::skip("only root can change the owner of a file");
    }
    let root = dir.path().join("roots/shop-1/shop_w_1");
    create(&root, &image, &rootfs_files("ops")).await.unwrap();
    let entry = passwd_entry(&root, "ops").unwrap().unwrap();
    assert_eq!((entry.uid, entry.gid), (1001, 1001), "1000 is another's");
    let keys = fs::metadata(root.join("home/ops/.ssh/authorized_keys")).unwrap();
    assert_eq!(keys.uid(), 1001);
    let rule = fs::read_to_string(root.join("etc/sudoers.d/90-cloud-init-users"));
    assert_eq!(rule.unwrap(), "ops ALL=(ALL) NOPASSWD:ALL\n");
    assert_eq!(passwd_entry(&image, "ops").unwrap().map(|it| it.uid), None);
}

#[test]
fn image_problem_names_what_is_missing() {
    let dir = tempfile::tempdir().unwrap();
    let good = image(dir.path());
    assert_eq!(image_problem(&good, "root"), None);
    let message = |user: &str| image_problem(&good, user).unwrap();
    assert!(message("nobody").contains("has no user nobody"));
    assert_eq!(init_program(&good).as_deref(), Some("/sbin/init"));
    fs::write(good.join("init-wrap"), "").unwrap();
    assert_eq!(init_program(&good).as_deref(), Some("/init-wrap"));
    fs::remove_file(good.join("init-wrap")).unwrap();
    fs::remove_file(good.join("sbin/init")).unwrap();
    assert!(message("root").contains("neither /sbin/init nor /init-wrap"));
    assert!(
        image_problem(&dir.path().join("none"), "root")
            .unwrap()
            .contains("not a directory")
    );
}
