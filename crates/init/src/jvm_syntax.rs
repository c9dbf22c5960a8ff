//! The lines of code that `framework` prints for the Java library, in Java and in Kotlin. `@lock@` is the FencedLock.

/// The lines that differ between Java and Kotlin.
pub(super) struct JvmSyntax {
    pub(super) import: &'static str,
    pub(super) wrap_pool: &'static str,
    pub(super) wrap_provider: &'static str,
    pub(super) redisson: JvmRecipe,
    pub(super) registry: JvmRecipe,
    pub(super) other: JvmRecipe,
    /// The meaning of the placeholder `LOCK`.
    pub(super) lock: &'static str,
}

/// The lines for one kind of lock.
pub(super) struct JvmRecipe {
    /// The constructor's parameter that Spring Boot supplies.
    pub(super) parameter: &'static str,
    /// The hold on that parameter.
    pub(super) injected_hold: &'static str,
    /// The hold without Spring Boot.
    pub(super) plain_hold: &'static str,
}

pub(super) const JAVA: JvmSyntax = JvmSyntax {
    import: "import dev.fencedlock.*;",
    wrap_pool: "DataSource dataSource = new dev.fencedlock.FencedDataSource(pool);",
    wrap_provider: r#"new dev.fencedlock.FencedLockProvider("@lock@", dataSource, provider)"#,
    redisson: JvmRecipe {
        parameter: "dev.fencedlock.spring.FencedRedisson locks",
        injected_hold: "try (var fence = locks.hold(KEY)) { WORK; fence.complete(); }",
        plain_hold: r#"try (Fence fence = new Fences(dataSource).hold("@lock@", KEY, RedissonLocks.of(redisson.getLock(KEY)))) { WORK; fence.complete(); }"#,
    },
    registry: JvmRecipe {
        parameter: "dev.fencedlock.spring.FencedLockRegistry locks",
        injected_hold: "try (var fence = locks.hold(KEY)) { WORK; fence.complete(); }",
        plain_hold: r#"try (Fence fence = new Fences(dataSource).hold("@lock@", KEY, JdkLocks.of(registry.obtain(KEY)))) { WORK; fence.complete(); }"#,
    },
    other: JvmRecipe {
        parameter: "dev.fencedlock.Fences fences",
        injected_hold: r#"try (var fence = fences.hold("@lock@", KEY, LOCK)) { WORK; fence.complete(); }"#,
        plain_hold: r#"try (Fence fence = new Fences(dataSource).hold("@lock@", KEY, LOCK)) { WORK; fence.complete(); }"#,
    },
    lock: "a function that acquires your lock, such as () -> lock.tryLock() ? lock::unlock : null",
};

pub(super) const KOTLIN: JvmSyntax = JvmSyntax {
    import: "import dev.fencedlock.*",
    wrap_pool: "val dataSource = dev.fencedlock.FencedDataSource(pool)",
    wrap_provider: r#"dev.fencedlock.FencedLockProvider("@lock@", dataSource, provider)"#,
    redisson: JvmRecipe {
        parameter: "private val locks: dev.fencedlock.spring.FencedRedisson",
        injected_hold: "locks.hold(KEY).use { fence -> WORK; fence.complete() }",
        plain_hold: r#"Fences(dataSource).hold("@lock@", KEY, RedissonLocks.of(redisson.getLock(KEY))).use { fence -> WORK; fence.complete() }"#,
    },
    registry: JvmRecipe {
        parameter: "private val locks: dev.fencedlock.spring.FencedLockRegistry",
        injected_hold: "locks.hold(KEY).use { fence -> WORK; fence.complete() }",
        plain_hold: r#"Fences(dataSource).hold("@lock@", KEY, JdkLocks.of(registry.obtain(KEY))).use { fence -> WORK; fence.complete() }"#,
    },
    other: JvmRecipe {
        parameter: "private val fences: dev.fencedlock.Fences",
        injected_hold: r#"fences.hold("@lock@", KEY, LOCK).use { fence -> WORK; fence.complete() }"#,
        plain_hold: r#"Fences(dataSource).hold("@lock@", KEY, LOCK).use { fence -> WORK; fence.complete() }"#,
    },
    lock: "a function that acquires your lock, such as dev.fencedlock.CloseableLock<Exception> \
           { if (lock.tryLock()) AutoCloseable { lock.unlock() } else null }",
};
