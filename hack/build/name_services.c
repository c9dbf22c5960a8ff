// Keeps the static binary from loading the name service modules of the machine that it runs on. program.sh links this file.
//
// Even a static glibc loads the modules that /etc/nsswitch.conf names, such as mdns4_minimal, myhostname or systemd. They are built for the
// machine's own glibc, and crash inside ours. Since version 2.34, "files" and "dns" are part of the library itself, so they load nothing.
// They read /etc/hosts, /etc/resolv.conf and /etc/passwd. Selecting them here covers every lookup, also those inside the database drivers.

#include <nss.h>

#if !__GLIBC_PREREQ(2, 34)
#error "the static binary needs glibc 2.34 or later: build it on a newer system, or with 'docker build .'"
#endif

__attribute__((constructor)) static void use_only_built_in_name_services(void) {
    __nss_configure_lookup("hosts", "files dns");
    // The program looks up its user when HOME is not set, or when a database's URL names no user.
    __nss_configure_lookup("passwd", "files");
}
