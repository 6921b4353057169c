package cli

import (
	"runtime/debug"

	"github.com/millstream-io/millstream/cluster"
)

// programSettings are the settings that cluster.Config has no field for, and whether their values may be shown.
var programSettings = map[string]bool{
	listenKey: true, "secure": true, "secure_dir": true, "log.level": true, "log.format": true, sqlFileKey: true, connectEnvKey: true,
	"s3.endpoint": true, "s3.region": true, "s3.addressing": true, "s3.ca": true, "s3.profile": true, "s3.role": true,
	"s3.access_key_id": false, s3SecretKey: false,
}

// describeProgram is what the console shows of this binary and of the settings that only it knows.
func describeProgram(all []origin) cluster.Program {
	build, _ := debug.ReadBuildInfo()
	p := cluster.Program{Version: versionOf(build), Settings: map[string]string{}}
	for _, o := range all {
		switch shown, listed := programSettings[o.key]; {
		case !listed:
		case shown || o.given == "":
			p.Settings[o.key] = o.given
		default:
			p.Settings[o.key] = redacted
		}
	}
	return p
}
