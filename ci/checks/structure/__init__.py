"""The checks that `ci/structure` runs."""
