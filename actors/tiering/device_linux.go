package tiering

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// volumeOf returns the volumeID of the block device that has a folder.
func volumeOf(dir string) string {
	var s unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, dir, 0, 0, &s) != nil {
		return ""
	}
	return volumeID(fmt.Sprintf("/sys/dev/block/%d:%d", s.Dev_major, s.Dev_minor))
}

// volumeID returns the id of an EBS volume, given its folder in sysfs or that of a partition, and "" for any other device. Other serial
// numbers may belong to the attachment or the controller, and so change while the volume stays.
// For LVM, RAID and dm-crypt it returns the ids of the volumes below, with spaces.
func volumeID(device string) string {
	for _, disk := range []string{device, device + "/.."} { // not cleaned, because device is a symbolic link
		if model, _ := os.ReadFile(disk + "/device/model"); strings.TrimSpace(string(model)) == "Amazon Elastic Block Store" {
			serial, _ := os.ReadFile(disk + "/device/serial") // empty where it is unknown
			return strings.ReplaceAll(strings.TrimSpace(string(serial)), "-", "")
		}
	}
	var ids []string
	below, _ := os.ReadDir(device + "/slaves") // a plain disk has none
	for _, d := range below {
		ids = append(ids, strings.Fields(volumeID(device+"/slaves/"+d.Name()))...)
	}
	return strings.Join(ids, " ")
}
