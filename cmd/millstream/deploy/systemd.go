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

// Systemd returns the unit of a member, given the paths of the program and of its settings. The error names each wrong one.
func Systemd(program, settings string) (string, error) {
	if err := errors.Join(unitPath.check("program", program), unitPath.check("config", settings)); err != nil {
		return "", err
	}
	return strings.NewReplacer(DefaultProgram, program, DefaultSettings, settings).Replace(unit), nil
}
