package deploy

import (
	_ "embed"
	"errors"
	"strings"
)

// Where the Debian package has the program and its settings.
const (
	DefaultProgram  = "/usr/bin/millstream"
	DefaultSettings = "/etc/millstream/millstream.yaml"
)

//go:embed millstream.service
var unit string

// Systemd returns the systemd unit of a node, given the paths of the program and of its configuration file. The error names each
// invalid path.
func Systemd(program, settings string) (string, error) {
	if err := errors.Join(unitPath.check("program", program), unitPath.check("config", settings)); err != nil {
		return "", err
	}
	return strings.NewReplacer(DefaultProgram, program, DefaultSettings, settings).Replace(unit), nil
}
