package main

// What others have written and a release distributes is found in four steps:
//
//  1. `go list -deps` names the packages in the binary of each platform, and their modules.
//  2. A module's licence files are those in its top folder, and in each folder on the way to such a package.
//  3. The console's bundler has listed its npm libraries with their licences, in one file.
//  4. Each licence file is classified. A dependency without one, or with one that is not accepted, ends the release.

import (
	"debug/buildinfo"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// dependency is a Go module, an npm library or data in a release.
type dependency struct {
	kind, name, version string
	in                  []string          // platforms whose binary has it, or "image"
	texts               map[string][]byte // licences and notices, by their path in it
	licenses            []string          // SPDX identifiers, sorted
}

// imageData is what images have beside the binary.
var imageData = []*dependency{
	{kind: "data", name: "Mozilla's root certificates", in: []string{"image"}, licenses: []string{"MPL-2.0"}, texts: map[string][]byte{
		"NOTICE": []byte("/etc/ssl/certs/ca-certificates.crt is made from certdata.txt of Mozilla's NSS, https://hg.mozilla.org/projects/nss,\n" +
			"which is subject to the Mozilla Public License 2.0, https://mozilla.org/MPL/2.0/.\n"),
	}},
	{kind: "data", name: "IANA's time zone database", in: []string{"image"}, licenses: []string{publicDomain}},
}

// findDependencies finds and classifies those of all platforms, so that runs for single platforms write the same list.
func (r *release) findDependencies() error {
	platforms := strings.Split(allPlatforms, ",")
	goItself, err1 := r.standardLibrary(platforms)
	modules, err2 := r.linkedModules(platforms)
	console, err3 := os.ReadFile(r.path(consoleLicenses))
	libraries, err4 := consoleLibraries(string(console), platforms)
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return err
	}
	found := slices.Concat([]*dependency{goItself}, modules, libraries)
	var all error
	for _, d := range found {
		all = errors.Join(all, d.classify())
	}
	r.dependencies = slices.Concat(found, imageData)
	return all
}

func (r *release) standardLibrary(platforms []string) (*dependency, error) {
	goRoot, err := r.output("go", "env", "GOROOT")
	if err == nil && r.goVersion == "" {
		r.goVersion, err = r.output("go", "env", "GOVERSION")
	}
	if err != nil {
		return nil, err
	}
	d := &dependency{kind: "go", name: "std", version: r.goVersion, in: platforms, texts: map[string][]byte{}}
	return d, d.readTexts(goRoot, ".")
}

// linkedModules returns the modules that have a package in a binary, sorted by name.
func (r *release) linkedModules(platforms []string) ([]*dependency, error) {
	const format = "{{with .Module}}{{if not .Main}}{{$.ImportPath}}\t{{.Path}}\t{{.Version}}\t{{.Dir}}{{end}}{{end}}"
	byName := map[string]*dependency{}
	for _, platform := range platforms {
		packages, err := r.outputWith(buildEnvironment(platform), "go", "list", "-deps", "-f", format, mainPackage)
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(packages) {
			fields := strings.Split(strings.TrimSpace(line), "\t")
			importPath, name, version, dir := fields[0], fields[1], fields[2], fields[3]
			d := byName[name]
			if d == nil {
				d = &dependency{kind: "go", name: name, version: version, texts: map[string][]byte{}}
				byName[name] = d
			}
			if !slices.Contains(d.in, platform) {
				d.in = append(d.in, platform)
			}
			if err := d.readTexts(dir, "."+strings.TrimPrefix(importPath, name)); err != nil {
				return nil, err
			}
		}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b *dependency) int { return strings.Compare(a.name, b.name) }), nil
}

// readTexts adds the licences and notices of a folder below top, and of the folders above it.
func (d *dependency) readTexts(top, folder string) error {
	files, err := os.ReadDir(filepath.Join(top, folder))
	if err != nil {
		return fmt.Errorf("find the licence of %s: %w", d.name, err)
	}
	for _, f := range files {
		isText := licenseFile.MatchString(f.Name()) || noticeFile.MatchString(f.Name())
		if name := path.Join(folder, f.Name()); isText && !f.IsDir() && path.Ext(name) != ".go" && d.texts[name] == nil {
			if d.texts[name], err = os.ReadFile(filepath.Join(top, name)); err != nil {
				return err
			}
		}
	}
	if folder == "." {
		return nil
	}
	return d.readTexts(top, path.Dir(folder))
}

// consoleLicenses is written by the console's tools/build.js, and the gate compares it with a new build.
const consoleLicenses = "cluster/gateway/http/console/page/lib/LICENSES.txt"

var libraryHeading = regexp.MustCompile(`(?m)^==== (\S+) (\S+) \(.*\) ====\n`)

// consoleLibraries splits the text of consoleLicenses.
func consoleLibraries(text string, platforms []string) (all []*dependency, err error) {
	sections := libraryHeading.Split(text, -1)
	if len(sections) < 2 || sections[0] != "" {
		return nil, fmt.Errorf("%s does not begin with the heading of a library", consoleLicenses)
	}
	for i, m := range libraryHeading.FindAllStringSubmatch(text, -1) {
		texts := map[string][]byte{"LICENSE": []byte(strings.TrimSpace(sections[i+1]) + "\n")}
		all = append(all, &dependency{kind: "npm", name: m[1], version: m[2], in: platforms, texts: texts})
	}
	return all, nil
}

// classify sets the licences from the texts.
func (d *dependency) classify() (all error) {
	hasOwn := false // the licence of a folder does not cover the rest
	for _, name := range slices.Sorted(maps.Keys(d.texts)) {
		if !licenseFile.MatchString(path.Base(name)) {
			continue
		}
		ids, err := classify(d.texts[name])
		if err != nil {
			all = errors.Join(all, fmt.Errorf("%s %s, %s: %w", d.name, d.version, name, err))
		}
		d.licenses, hasOwn = append(d.licenses, ids...), hasOwn || len(ids) > 0 && path.Dir(name) == "."
	}
	slices.Sort(d.licenses)
	d.licenses = slices.Compact(d.licenses)
	if all == nil && !hasOwn {
		return fmt.Errorf("%s %s has no licence, so it may not be distributed", d.name, d.version)
	}
	return all
}

// checkLinked makes sure that a binary has no module that the list lacks. A binary from another commit may.
func (r *release) checkLinked(binary, platform string) error {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return err
	}
	for _, m := range info.Deps {
		listed := func(d *dependency) bool {
			return d.name == m.Path && d.version == m.Version && slices.Contains(d.in, platform)
		}
		if !slices.ContainsFunc(r.dependencies, listed) {
			return fmt.Errorf("the binary has %s %s, which this tree does not link: pack it in the checkout that has built it", m.Path, m.Version)
		}
	}
	return nil
}

func (r *release) dependencyList(w io.Writer) error {
	rows := [][]string{{"kind", "name", "version", "licenses", "in"}}
	for _, d := range r.dependencies {
		rows = append(rows, []string{d.kind, d.name, d.version, strings.Join(d.licenses, " "), strings.Join(d.in, " ")})
	}
	return csv.NewWriter(w).WriteAll(rows)
}

const noticesHead = `Millstream contains the following work of others. The source code of each Go module is available under the
module's licence from the address that is its name, or with: go mod download NAME@VERSION

`

// notices returns the texts that must be distributed with what is in these places: platforms, or "image".
func (r *release) notices(places ...string) []byte {
	all := []byte(noticesHead)
	for _, d := range r.dependencies {
		if !slices.ContainsFunc(places, func(place string) bool { return slices.Contains(d.in, place) }) {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(d.texts)) {
			all = fmt.Appendf(all, "======== %s: %s\n\n%s\n", strings.TrimSpace(d.name+" "+d.version), name, d.texts[name])
		}
	}
	return all
}
