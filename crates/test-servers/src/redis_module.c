/* A Redis module that only registers its name. Like every module, it fails when it is loaded twice. */
int RedisModule_OnLoad(void **context, void *arguments, int count) {
    int (*get_api)(const char *, void *) = context[0];
    int (*is_name_busy)(const char *);
    void (*set_attributes)(void *, const char *, int, int);
    get_api("RedisModule_IsModuleNameBusy", &is_name_busy);
    get_api("RedisModule_SetModuleAttribs", &set_attributes);
    if (is_name_busy("sample")) return 1;
    set_attributes(context, "sample", 1, 1);
    return 0;
}
