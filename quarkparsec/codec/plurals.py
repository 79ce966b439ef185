"""Numbers with their nouns, for messages."""


def counted(count: int, noun: str) -> str:
    """Format `count` with `noun` in the singular or plural, such as "1 member" or "2 members"."""
    return f"{count:,} {noun}{'' if count == 1 else 's'}"
