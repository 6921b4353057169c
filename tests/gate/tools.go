package main

import (
	"errors"
	"fmt"
	"os/exec"
)

// tries is how often an install or a set-up may run before its step fails.
const tries = 3

// installer provides the tools of steps.
type installer interface {
	has(tool string) bool
	install(tool string) error
}

// script is .ci/install.
type script struct{}

func (script) has(tool string) bool { return exec.Command(".ci/install", "check", tool).Run() == nil }

func (script) install(tool string) error {
	// timeout(1) also ends the script's children.
	out, err := exec.Command("timeout", "-k", "10", "600", ".ci/install", tool).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w\n%s", err, out[max(0, len(out)-2000):])
	}
	return nil
}

// provide installs the tools that are not there, and returns an error that names those that are still missing.
func (g *gate) provide(tools []string) (missing error) {
	began := g.now()
	defer func() { g.installing += g.now().Sub(began) }()
	if g.tools == nil {
		g.tools = map[string]error{}
	}
	for _, tool := range tools {
		if _, known := g.tools[tool]; !known {
			g.tools[tool] = g.install(tool)
		}
		if g.tools[tool] != nil && g.offline {
			return g.tools[tool]
		}
		missing = errors.Join(missing, g.tools[tool])
	}
	return missing
}

func (g *gate) install(tool string) (err error) {
	if g.installer.has(tool) {
		return nil
	}
	if g.offline {
		return fmt.Errorf("%s is missing", tool)
	}
	for try := 1; try <= tries; try++ {
		g.printf("installing %s\n", tool)
		if try > 1 {
			g.retried = append(g.retried, "the install of "+tool)
		}
		if err = g.installer.install(tool); err == nil && g.installer.has(tool) {
			return nil
		}
		if err == nil {
			err = errors.New("its install has succeeded without providing it")
		}
	}
	return fmt.Errorf("%s is missing after %d tries; CI_OFFLINE=1 leaves out what needs it: %w", tool, tries, err)
}
