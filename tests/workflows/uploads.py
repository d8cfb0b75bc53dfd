"""A file to upload with a form, and the name under which it is stored."""

PNG = b"\x89PNG\r\n\x1a\n..."


def name_of(file):
    return file["content"]["$stored"].rpartition("/")[2]
