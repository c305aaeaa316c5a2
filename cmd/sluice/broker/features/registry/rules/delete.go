package rules

import (
	"slices"

	"github.com/sluicelog/sluice/controller/meta"
)

// DeleteSubject deletes all versions of a subject, and returns their numbers.
func (s State) DeleteSubject(subject string, permanent bool) ([]int32, *meta.ChangeSchemas, error) {
	versions := slices.Collect(s.Schemas.Versions(subject))
	slices.Reverse(versions)
	switch _, live := s.Schemas.Latest(subject); {
	case len(versions) == 0:
		return nil, nil, errNoSubject(subject)
	case permanent && live:
		return nil, nil, Errorf(SubjectNotDeleted, "Subject '%s' was not deleted first before being permanently deleted: "+
			"repeat the request without permanent=true.", subject)
	case !permanent && !live:
		return nil, nil, Errorf(SubjectDeleted, "Subject '%s' was soft deleted. Set permanent=true to delete it permanently.", subject)
	}
	versions = slices.DeleteFunc(versions, func(v meta.SubjectVersion) bool { return v.Deleted != permanent })
	var numbers []int32
	for _, v := range versions {
		numbers = append(numbers, v.Version)
	}
	cmd, err := s.deletion(subject, versions, permanent)
	return numbers, cmd, err
}

// DeleteVersion deletes one version, and returns its number.
func (s State) DeleteVersion(subject string, version int32, permanent bool) (int32, *meta.ChangeSchemas, error) {
	v, err := s.Version(subject, version, permanent || version != Latest)
	switch {
	case err != nil:
		return 0, nil, err
	case permanent && !v.Deleted:
		return 0, nil, Errorf(VersionNotDeleted, "Version %d of subject '%s' was not deleted first before being permanently deleted: "+
			"repeat the request without permanent=true.", v.Version, subject)
	case !permanent && v.Deleted:
		return 0, nil, Errorf(VersionDeleted, "Version %d of subject '%s' was soft deleted. Set permanent=true to delete it permanently.",
			v.Version, subject)
	}
	cmd, err := s.deletion(subject, []meta.SubjectVersion{v}, permanent)
	return v.Version, cmd, err
}

func (s State) deletion(subject string, versions []meta.SubjectVersion, permanent bool) (*meta.ChangeSchemas, error) {
	if err := s.checkWritable(subject); err != nil {
		return nil, err
	}
	for n, v := range versions {
		if user, blocked := s.Schemas.Blocker(v, permanent); blocked {
			how := "delete its versions first"
			if permanent {
				how = "delete its versions permanently first"
			}
			return nil, Errorf(StillReferenced, "Version %d of subject '%s' is referenced by the schema with id %d: %s.", v.Version, subject, user.ID, how)
		}
		versions[n].Deleted = true
	}
	if !permanent {
		return &meta.ChangeSchemas{Epoch: s.Schemas.Epoch(), Updated: versions}, nil
	}
	cmd, remaining := &meta.ChangeSchemas{Epoch: s.Schemas.Epoch(), Removed: versions}, -len(versions)
	for range s.Schemas.Versions(subject) {
		if remaining++; remaining > 0 {
			return cmd, nil
		}
	}
	cmd.Settings = []meta.SubjectSettings{{Subject: subject}}
	return cmd, nil
}
