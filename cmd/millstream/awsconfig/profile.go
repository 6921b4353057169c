package awsconfig

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"gopkg.in/ini.v1"

	"github.com/millstream-io/millstream/proto/fault"
)

// profile has the settings of one profile from both of AWS's files. A nested one has a key such as s3.endpoint_url.
type profile map[string]string

// readProfile reads the named profile, or else that of AWS_PROFILE. Only the default profile may be missing.
func (env environment) readProfile(name string) (profile, error) {
	name = cmp.Or(name, env("AWS_PROFILE"), "default")
	config, err := env.readFile("AWS_CONFIG_FILE", "config")
	if err != nil {
		return nil, err
	}
	credentials, err := env.readFile("AWS_SHARED_CREDENTIALS_FILE", "credentials")
	if err != nil {
		return nil, err
	}
	p := profile{}
	if name == "default" {
		p.add(config.Section(name))
	}
	p.add(config.Section("profile " + name))
	p.add(config.Section("services " + p["services"]))
	p.add(credentials.Section(name))
	if len(p) == 0 && name != "default" {
		return nil, fault.New(fault.InvalidConfig, "there is no AWS profile %.70q", name).
			WithHint("add it to ~/.aws/credentials or ~/.aws/config of the user that runs millstream")
	}
	return p, nil
}

func (p profile) add(section *ini.Section) {
	for _, key := range section.Keys() {
		p[key.Name()] = key.Value()
		for _, line := range key.NestedValues() {
			name, value, _ := strings.Cut(line, "=")
			p[key.Name()+"."+strings.TrimSpace(name)] = strings.TrimSpace(value)
		}
	}
}

// readFile reads the file that a variable names, or else the one in ~/.aws. A missing file is empty.
func (env environment) readFile(variable, base string) (*ini.File, error) {
	name := env(variable)
	if home := cmp.Or(env("HOME"), env("USERPROFILE")); name == "" && home != "" {
		name = filepath.Join(home, ".aws", base)
	}
	text, err := os.ReadFile(name)
	hiddenHome := env(variable) == "" && errors.Is(err, fs.ErrPermission) // as under systemd's ProtectHome
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !hiddenHome {
		return nil, fault.New(fault.InvalidConfig, "read AWS profiles: %w", err)
	}
	file, err := ini.LoadSources(ini.LoadOptions{AllowNestedValues: true, SpaceBeforeInlineComment: true, InsensitiveKeys: true}, text)
	if err != nil { // which quotes the line, and so perhaps a secret
		return nil, fault.New(fault.InvalidConfig, "%s has a line that is neither [section] nor key = value", name)
	}
	return file, nil
}
