# Marks the engine as installed at boot. Until it is used, a bootstrap may restart it with another engine_config.
folder "$R/var/lib/belt"
fresh "$R/var/lib/belt/boot-engine" printf '%s\n' {{data_root}}
